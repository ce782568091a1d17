package health

// verdict turns slow intervals into the decision that a member is degraded. Its times are in intervals.
type verdict struct {
	degraded Component
	streak   int // consecutive slow intervals, not counting those in which the slow component had no work
	streakOf Component
	score    int  // rises by slowPoints in a slow interval, and falls by one in any other
	calm     int  // since the last slow interval
	healthy  int  // since the last recovery
	episodes int  // that have followed each other closely
	isRepeat bool // the last episode came within unfitFor of another

	hasRecovered bool // it is fast now, and degraded only for the hold time
}

const (
	slowPoints = 20
	// burstScore is the score of an election timeout of slow intervals.
	burstScore = Intervals * slowPoints
	scoreMax   = 2 * burstScore

	// trendIntervals in a row show that a degraded member has become fast, or slow again.
	trendIntervals = 3

	holdMin       = 3 * Intervals
	holdDoublings = 4
	// relapseWithin is how long a member must be healthy until its hold time is reset.
	relapseWithin = 30 * Intervals
	// unfitFor is how long a member that was degraded repeatedly is not preferred as the leader.
	unfitFor = 600 * Intervals
)

// update ends an interval. slow is its first slow component, and peerScore the score of the other voters: under load
// all members have bursts, at different times.
func (v *verdict) update(slow, stalled Component, delays *Delays, peerScore int) {
	if v.degraded == None {
		v.healthy++
	}
	if slow == None {
		v.relax(delays)
		return
	}
	v.streak, v.streakOf, v.score, v.calm = v.streak+1, slow, min(v.score+slowPoints, scoreMax), 0
	isSteady, isBursty := v.streak >= Intervals, v.score >= burstScore+2*peerScore
	if isBursty || v.streak >= trendIntervals {
		v.hasRecovered = false
	}
	switch {
	case v.degraded == None && (isSteady || isBursty):
		v.degrade(slow)
	case slow == stalled && slow < v.degraded:
		v.degraded = slow // the cause has shown later than its effect
	}
}

// sustain ends an interval in which the member is known to be degraded.
func (v *verdict) sustain(cause Component) {
	v.calm, v.hasRecovered = 0, false
	if v.degraded == None {
		v.degrade(cause)
	}
}

func (v *verdict) degrade(cause Component) {
	v.isRepeat = v.episodes > 0 && v.healthy < unfitFor
	if v.healthy > relapseWithin {
		v.episodes = 0
	}
	v.degraded, v.episodes = cause, v.episodes+1
}

func (v *verdict) relax(delays *Delays) {
	v.score, v.calm = max(v.score-1, 0), v.calm+1
	if delays[v.streakOf] > 0 || v.calm >= holdMin {
		v.streak = 0
	}
	hasWorkedFast := v.streak == 0 && v.calm >= trendIntervals
	if hasWorkedFast || v.calm >= Intervals {
		v.hasRecovered = true
	}
	if v.degraded != None && v.calm >= holdMin<<min(v.episodes-1, holdDoublings) {
		// With the whole score, a single slow interval would be a relapse.
		v.degraded, v.healthy, v.score = None, 0, min(v.score, burstScore/2)
	}
}

func (v *verdict) hasRelapsed() bool { return v.isRepeat && v.healthy < unfitFor }
