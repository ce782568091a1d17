package health

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

const (
	// waitMargin is the difference between two members' waits that is not worth a change of route.
	waitMargin = 20 * time.Millisecond
	// electionIntervals is how long a member reports no leader in an ordinary election.
	electionIntervals = 3 * Intervals / 2
	// queueingIntervals in a row make a link congested.
	queueingIntervals = 2
	// congestionTimeouts is for how long it then counts as congested. Its queue is gone as soon as no reads are
	// forwarded, and each new attempt brings it back.
	congestionTimeouts = 2
)

// waits is how long a request would have waited at a member in each of the last intervals.
type waits [3]time.Duration

func (w *waits) shortest() time.Duration { return slices.Min(w[:]) }
func (w *waits) longest() time.Duration  { return slices.Max(w[:]) }

// localWait estimates how long a request waits for the sender's own components.
func (r *report) localWait() time.Duration {
	d := &r.Delays
	// Serving requests raises these delays. If they counted in full, the member without clients would always be better.
	serving := max(d[StoreRead], d[Apply], d[Replication], d[CPU]) - OrdinaryDelay
	if r.LacksCPU {
		serving = max(serving, r.Recent[CPU]) // it reports only between its pauses
	}
	return max(d[WAL]+max(serving, 0), d[r.Stalled])
}

func (r *report) wait() time.Duration { return r.localWait() + r.Delays[Link] }

func (m *Monitor) measureWaits() {
	push(m.waits[:], m.own.wait())
	for _, p := range m.peers {
		push(p.waits[:], p.link.delay(m.now)+p.report.wait())
		p.leaderless++
		if p.report.Leader != 0 {
			p.leaderless = 0
		}
	}
}

func (m *Monitor) measureCongestion() {
	for _, p := range m.peers {
		queued := p.link.delay(m.now) - p.link.distance() - 2*m.lateness()
		p.queueing++
		if queued <= OrdinaryDelay {
			p.queueing = 0
		}
		if p.queueing >= queueingIntervals {
			p.congestedUntil = m.now + congestionTimeouts*m.timeout
		}
	}
}

// ReplicaLabel is the raft.Member.Data of a server that is a replica whenever it does not vote.
const ReplicaLabel = "replica"

// IsReplica reports whether a member has the label, and is not meant to vote.
func IsReplica(m raft.Member) bool { return m.Target == raft.Learner && m.Data == ReplicaLabel }

// needsProxy is false for a replica that is merely slow or overloaded. It would move all its readers to a voter.
func (m *Monitor) needsProxy() bool {
	cannotServe := m.own.Stalled != None || m.own.Degraded == Link
	return m.own.Degraded != None && (!m.isReplica || cannotServe || m.proxy != nil)
}

// chooseProxy returns the voter with the shortest wait. It keeps the current one unless that is clearly worse.
func (m *Monitor) chooseProxy() *peer {
	if !m.needsProxy() {
		return nil
	}
	var best, current *peer
	for p := range m.reportingVoters {
		switch {
		case !m.isUp(p) || !p.report.isFastNow():
		case p == m.proxy && m.mayRemainProxy(p):
			current = p
		case m.mayBecomeProxy(p) && (best == nil || p.waits.longest() < best.waits.longest()):
			best = p
		}
	}
	if current == nil || best != nil && current.waits.shortest() > 2*best.waits.longest()+waitMargin {
		return best
	}
	return current
}

// mayBecomeProxy is stricter than mayRemainProxy, or a voter at the limit would be chosen and dropped in turn.
func (m *Monitor) mayBecomeProxy(p *peer) bool {
	return p.leaderless == 0 && !m.isBehindSlowLink(p) && m.isNoFasterThan(p.waits.longest())
}

func (m *Monitor) mayRemainProxy(p *peer) bool {
	isLinkSlowNow := m.isBehindSlowLink(p) && m.verdict.streak > 0
	return p.leaderless <= electionIntervals && !isLinkSlowNow && m.isNoFasterThan(p.waits.shortest())
}

func (m *Monitor) isNoFasterThan(wait time.Duration) bool {
	return wait <= m.waits.longest()+waitMargin
}

func (m *Monitor) isBehindSlowLink(p *peer) bool {
	return m.own.Degraded >= Link && p.id == m.leader && m.hasDetour()
}

func (m *Monitor) hasDetour() bool {
	for p := range m.reportingVoters {
		if m.isDetour(p) {
			return true
		}
	}
	return false
}
