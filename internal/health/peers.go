package health

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// peer is what a Monitor knows about another member.
type peer struct {
	id          raft.NodeID
	isVoter     bool
	link        link
	hasReported bool
	report      report
	reportedAt  time.Duration
	waits       waits // of a request that is forwarded to it
	leaderless  int   // intervals since it last reported a leader

	queueing       int // consecutive intervals in which the link had a queue
	congestedUntil time.Duration
}

func (m *Monitor) peer(id raft.NodeID) *peer {
	for _, p := range m.peers {
		if p.id == id {
			return p
		}
	}
	return nil
}

func (m *Monitor) voters(yield func(*peer) bool) {
	for _, p := range m.peers {
		if p.isVoter && !yield(p) {
			return
		}
	}
}

func (m *Monitor) reportingVoters(yield func(*peer) bool) {
	m.voters(func(p *peer) bool { return !m.reports(p) || yield(p) })
}

// reports reports whether p's report is recent enough to be used.
func (m *Monitor) reports(p *peer) bool { return p.hasReported && m.now-p.reportedAt < 2*m.timeout }

// isUp reports whether the link to p works in both directions.
func (m *Monitor) isUp(p *peer) bool {
	return p.link.roundTrip > 0 && p.link.silence(m.now) < m.timeout/2+p.link.distance()
}

func (m *Monitor) followMembers(s *raft.Status) {
	m.peers = slices.DeleteFunc(m.peers, func(p *peer) bool {
		_, isMember := s.Configuration.Member(p.id)
		return !isMember
	})
	for _, member := range s.Configuration.Members {
		if member.ID == m.id {
			m.isReplica = IsReplica(member)
			continue
		}
		p := m.peer(member.ID)
		if p == nil {
			p = &peer{id: member.ID}
			m.peers = append(m.peers, p)
		}
		p.isVoter = member.Suffrage == raft.Voter
	}
}

// followLeader also asks the peers' reports, because a member that is cut off from the leader knows none.
func (m *Monitor) followLeader(s *raft.Status) {
	m.own.Term, m.own.Leader = s.Term, s.Leader
	if p := m.peer(s.Leader); p != nil && p.hasReported && !m.isUp(p) {
		m.own.Leader = 0
	}
	term := s.Term
	m.leader = s.Leader
	for p := range m.reportingVoters {
		if p.report.Leader != 0 && p.report.Term >= term {
			term, m.leader = p.report.Term, p.report.Leader
		}
	}
}

// leaderDelay returns the delay of the link to the leader. Silence counts only if the leader responds to another voter.
// Otherwise it is down.
func (m *Monitor) leaderDelay() time.Duration {
	leader := m.peer(m.leader)
	if leader == nil {
		return 0
	}
	if m.isUp(leader) {
		return leader.link.delay(m.now)
	}
	for p := range m.reportingVoters {
		if m.isDetour(p) && p.report.Delays[Link] > 0 {
			return leader.link.delay(m.now)
		}
	}
	return 0
}

// reach counts the voters that respond to this member, including itself.
func (m *Monitor) reach(s *raft.Status) uint16 {
	reach := uint16(1)
	for p := range m.voters {
		// Reports can be stuck behind entries, which a leader's heartbeats overtake.
		if m.isUp(p) || isActive(s, p.id) {
			reach++
		}
	}
	// Or a learner would reach one more than the leader, and take over as soon as it is promoted. Zero means unknown.
	if self, _ := s.Configuration.Member(m.id); self.Suffrage != raft.Voter && reach > 1 {
		reach--
	}
	return reach
}

// isActive reports whether this member leads, and a peer responds to its heartbeats.
func isActive(s *raft.Status, id raft.NodeID) bool {
	return slices.ContainsFunc(s.Peers, func(p raft.PeerStatus) bool { return p.ID == id && p.Active })
}

// quorumDistance returns the round trip to the nearest quorum. It is zero while a voter is down, so that a restart does
// not move the leader.
func (m *Monitor) quorumDistance() time.Duration {
	distances := []time.Duration{0}
	for p := range m.voters {
		if !m.isUp(p) || p.link.distance() == 0 {
			return 0
		}
		distances = append(distances, p.link.distance())
	}
	slices.Sort(distances)
	return distances[len(distances)/2]
}

// request sends a report to all peers, if one is due.
func (m *Monitor) request() {
	m.unreported++
	m.own.IsAlert = m.isAlert()
	period := Intervals
	switch {
	case m.own.IsAlert || m.wasAlerted:
		period = 1
	case m.windows[WAL].longest() > 0:
		period = Intervals / 2
	}
	if m.unreported < period {
		return
	}
	m.unreported, m.wasAlerted, m.own.SentAt = 0, false, m.now
	request := m.own.encode()
	for _, p := range m.peers {
		p.link.sent(m.now)
		m.send(p.id, request)
	}
}

// isAlert reports whether a decision may be due, for which the peers' reports must be fresh.
func (m *Monitor) isAlert() bool {
	hasFallenSilent := func(p *peer) bool {
		overdue := p.link.silence(m.now) - 2*p.link.distance()
		return p.hasReported && overdue > m.interval()/2 && overdue < 5*m.timeout
	}
	wasSlow := m.verdict.calm < Intervals || m.cpu.lost > 0
	waitsForReads := m.work.reads[0].Took >= m.interval()/2 // the peers then test their disks
	return wasSlow || waitsForReads || !m.own.isHealthy() || slices.ContainsFunc(m.peers, hasFallenSilent)
}

// Receive handles a report. It ignores one that is malformed, or not from a member.
func (m *Monitor) Receive(from raft.NodeID, b []byte, now time.Duration) {
	p := m.peer(from)
	r, ok := decodeReport(b)
	if p == nil || !ok {
		return
	}
	p.hasReported, p.report, p.reportedAt = true, r, now
	m.Pin(r.PinnedTerm)
	switch {
	case !r.IsResponse:
		m.wasAlerted = m.wasAlerted || r.IsAlert
		response := m.own
		response.IsResponse, response.SentAt = true, r.SentAt
		m.send(from, response.encode())
	case r.SentAt <= p.link.sentAt: // otherwise the request is from before a restart
		p.link.responded(r.SentAt, now)
		isLoaded := now < m.loadedUntil || slowFactor*m.lateness() > p.link.roundTrip
		p.link.updateDistance(isLoaded, now, 2*m.timeout)
	}
}
