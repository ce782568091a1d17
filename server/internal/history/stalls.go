package history

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Stall is a period in which writes were slow, failed or were impossible.
type Stall struct {
	At   time.Time `json:"at"`
	End  time.Time `json:"end"`
	Text string    `json:"text"`
	// Cause is the likely cause, or empty if no event explains the stall. Related are other events of the period.
	Cause   string   `json:"cause,omitempty"`
	Related []string `json:"related,omitempty"`
}

const (
	// causeSlack allows for the uncertain times of events, and for clock skew.
	causeSlack = 3 * time.Second
	// relatedMax bounds Stall.Related. Less likely causes are omitted.
	relatedMax = 3
)

// causes are the kinds that can explain a stall, root causes before their symptoms.
var causes = []Kind{
	Pause, SlowFsync, DiskStalled, DiskFull, AlarmRaised, Corruption, Crash, Stop, PeerDown, SlowApply, SlowPeer,
	LeaderLost, Election, SnapshotInstalled, Transfer,
}

// stalls returns the stalls, oldest first.
func (t *timeline) stalls() (stalls []Stall) {
	var periods []Event
	for _, e := range t.disruptions() {
		if last := len(periods) - 1; last >= 0 && periods[last].overlaps(e.At, e.end(), PeriodGap) {
			periods[last].extend(e)
			periods[last].Text = cmp.Or(periods[last].Text, e.Text)
		} else {
			periods = append(periods, e)
		}
	}
	for _, p := range periods {
		s := Stall{At: p.At, End: p.end(), Text: describeStall(p)}
		if found := t.explain(p); len(found) > 0 {
			s.Cause, s.Related = found[0], found[1:min(len(found), 1+relatedMax)]
		}
		stalls = append(stalls, s)
	}
	return stalls
}

// disruptions returns SlowWrites events, oldest first. It adds one for each period in which writes were impossible,
// because no member measures the requests that never reach it. Text is the cause, if the period implies one.
func (t *timeline) disruptions() (all []Event) {
	add := func(from, to time.Time, cause string) {
		if to.Sub(from) >= stallThreshold {
			all = append(all, Event{At: from, Kind: SlowWrites, Duration: to.Sub(from), Text: cause})
		}
	}
	for _, e := range t.events {
		switch e.Kind {
		case SlowWrites:
			all = append(all, e)
		case Election:
			add(e.At.Add(-e.Duration), e.At, "")
		case Pause:
			if e.Peak >= stallThreshold && t.leaderAt(e.At) == e.Member {
				add(e.At, t.nextLeader(e.At, e.end()), "")
			}
		case Start:
			if since, names := t.quorumLostBefore(e.At); names != nil {
				add(since, e.At, "There was no quorum without "+strings.Join(names, ", "))
			}
		}
	}
	slices.SortStableFunc(all, byTime)
	return all
}

// nextLeader returns the time of the first election in a period, or its end.
func (t *timeline) nextLeader(from, to time.Time) time.Time {
	for _, e := range t.events {
		if e.Kind.isNewLeader() && e.overlaps(from, to, 0) {
			return e.At
		}
	}
	return to
}

// quorumLostBefore returns the members that were down just before a time, and since when, if they left no quorum.
func (t *timeline) quorumLostBefore(at time.Time) (since time.Time, names []string) {
	var stops []time.Time
	for _, e := range t.events {
		if stop := e.At.Add(-e.Duration); e.Kind == Start && !e.At.Before(at) && stop.Before(at) {
			stops, names = append(stops, stop), append(names, t.name(e.Member, e.Name))
		}
	}
	tolerated := (t.voters - 1) / 2
	if len(stops) <= tolerated {
		return time.Time{}, nil
	}
	slices.SortFunc(stops, time.Time.Compare)
	slices.Sort(names)
	return stops[tolerated], names
}

// explain describes the events that may have caused a stall, the most likely first.
func (t *timeline) explain(stall Event) (texts []string) {
	leader := t.leaderAt(stall.At.Add(-stallThreshold))
	var found []Event
	for _, e := range t.events {
		slack := causeSlack
		if e.Kind == Crash && e.At.Before(stall.At) {
			slack += max(flushInterval, e.Duration)
		}
		if slices.Contains(causes, e.Kind) && e.overlaps(stall.At, stall.end(), slack) {
			found = append(found, e)
		}
	}
	score := func(e Event) int {
		score := 2 * slices.Index(causes, e.Kind)
		if e.Kind.isPeriod() && e.Peak < stall.Peak/3 { // too short to explain it
			score += 2 * len(causes)
		}
		if e.Member != leader {
			score++
		}
		return score
	}
	slices.SortStableFunc(found, func(a, b Event) int { return cmp.Or(score(a)-score(b), cmp.Compare(b.Peak, a.Peak)) })
	if stall.Text != "" {
		texts = append(texts, stall.Text)
	}
	for _, e := range found {
		if e.Member == leader && !e.Kind.isNewLeader() && e.Kind != LeaderLost {
			texts = append(texts, t.describe(e)+". It was the leader")
		} else {
			texts = append(texts, t.describe(e))
		}
	}
	return slices.Compact(texts)
}

func describeStall(e Event) string {
	slow := e.Peak >= stallThreshold
	switch {
	case slow && e.Failures > 0:
		return fmt.Sprintf("Writes took up to %s, and %s", formatDuration(e.Peak), failed(e.Failures))
	case slow:
		return "Writes took up to " + formatDuration(e.Peak)
	case e.Failures > 0:
		return failed(e.Failures)
	}
	return "Writes were unavailable for " + formatDuration(e.Duration)
}

func failed(requests uint64) string {
	if requests == 1 {
		return "1 request failed"
	}
	return fmt.Sprintf("%d requests failed", requests)
}
