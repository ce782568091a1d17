package health

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// slowFactor is how many times longer than on the other voters a delay must be.
const slowFactor = 3

// OrdinaryDelay is what a healthy member can show merely because it is busy.
const OrdinaryDelay = 50 * time.Millisecond

// firstSlow returns the first component that is slow in this interval, other than the CPU.
func (m *Monitor) firstSlow() Component {
	for c := WAL; c < CPU; c++ {
		// A member that is short of CPU sees all its work finish late.
		excess := m.own.Delays[c] - 2*m.lateness() - m.tolerance(c) - m.excused(c)
		if m.exceedsLimit(c, excess) && !m.isExplainedByCPU(c) {
			return c
		}
	}
	return None
}

func (m *Monitor) exceedsLimit(c Component, excess time.Duration) bool {
	if excess <= 0 {
		return false
	}
	limit, known := m.limit(c)
	//mutant:true 2 health-ignores-the-peers
	return known && excess > limit
}

// tolerance returns the delay that never counts as slow. Healthy members differ by that much, since they flush, compact
// and serve clients at different times.
func (m *Monitor) tolerance(c Component) time.Duration {
	hasLargeBatches := m.own.IsStarting || m.own.Delays[Replication] > m.interval()
	switch {
	case c == StoreWrite:
		return m.timeout
	case c == Apply || c == Replication:
		return m.timeout/2 + m.backpressure()
	case hasLargeBatches:
		return m.timeout / 2
	case c == WAL:
		return 5 * time.Millisecond
	}
	return OrdinaryDelay
}

const (
	volumeIntervals = 10 * Intervals
	// flushTimePerByte is that of a store that absorbs 10 MB/s.
	flushTimePerByte = 100 * time.Nanosecond
)

// backpressure returns how long a healthy store may hold up the recent writes while it flushes and compacts.
func (m *Monitor) backpressure() time.Duration {
	return min(time.Duration(m.volume)*flushTimePerByte, 10*m.timeout)
}

// limit returns the longest delay that is normal in this cluster. It includes the round trip to the peers, since that
// is the cost of using one instead.
func (m *Monitor) limit(c Component) (limit time.Duration, known bool) {
	var limits []time.Duration
	for p := range m.reportingVoters {
		switch {
		case c != Link:
			limits = append(limits, slowFactor*p.report.Recent[c]+p.link.distance())
		case m.isDetour(p):
			limits = append(limits, slowFactor*(p.link.delay(m.now)+p.report.Recent[Link]))
		}
	}
	if len(limits) == 0 {
		return 0, false
	}
	slices.Sort(limits)
	if c != CPU && m.own.Delays[c] >= m.timeout {
		return limits[0], true // any peer that makes progress is better than a stall
	}
	return limits[len(limits)/2], true // one fast member does not make all others slow
}

// isDetour reports whether this member reaches the leader through p.
func (m *Monitor) isDetour(p *peer) bool {
	return m.leader != 0 && p.id != m.leader && p.report.Leader == m.leader && m.isUp(p)
}

// firstStalled returns the first component whose delay has reached an election timeout.
func (m *Monitor) firstStalled() Component {
	for c := WAL; c < CPU; c++ {
		if m.own.Delays[c] >= m.timeout {
			return c
		}
	}
	return None
}

// Trails reports whether this member saves and applies later than all other voters, even if it is not degraded.
func (m *Monitor) Trails() (trails bool) {
	for p := range m.reportingVoters {
		trails = m.own.Recent[WAL]+m.own.Recent[Apply] > 2*(p.report.Recent[WAL]+p.report.Recent[Apply])
		if !trails {
			break
		}
	}
	return trails
}

// peerScore returns the highest score of another voter.
func (m *Monitor) peerScore() (score int) {
	for p := range m.reportingVoters {
		score = max(score, int(p.report.Score))
	}
	return score
}

// areWritesStalled reports whether stalled WALs leave no quorum, together with the voters that have stopped responding.
func (m *Monitor) areWritesStalled(s *raft.Status) bool {
	voters, stalled, down := 0, 0, 0
	self, _ := s.Configuration.Member(m.id)
	if self.Suffrage == raft.Voter {
		voters++
		if m.own.Stalled == WAL {
			stalled++
		}
	}
	for p := range m.voters {
		voters++
		switch {
		case m.reports(p) && p.report.Stalled == WAL:
			stalled++
		case !m.reports(p) && !isActive(s, p.id):
			down++
		}
	}
	return stalled > 0 && voters-stalled-down <= voters/2
}
