package health

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Intervals is how many times per timeout the owner of a Monitor calls EndInterval.
const Intervals = 10

// Monitor tracks the health of one member of a group. It is not safe for concurrent use.
type Monitor struct {
	id      raft.NodeID
	timeout time.Duration
	signal  *Signal
	send    func(to raft.NodeID, report []byte)

	now    time.Duration // the end of the last interval
	leader raft.NodeID   // of the latest term, even if only a peer reaches it
	peers  []*peer
	proxy  *peer

	isReplica bool
	waits     waits

	wal, apply, replication queue
	catchUp                 queue // from commit to apply, while the member is starting: see trackStart
	windows                 [Components]window
	work                    ownWork
	late                    time.Duration // the longest scheduling delay in this interval
	loadedUntil             time.Duration // until then, round trips may include this member's own backlog
	appended, volume        uint64        // bytes since the start, and in about the last volumeIntervals

	distance steadyDistance
	verdict  verdict
	cpu      cpuVerdict
	own      report

	unreported int  // intervals since the last requests
	wasAlerted bool // by a peer, since the last requests
}

// NewMonitor returns the monitor of a member that has just started.
func NewMonitor(id raft.NodeID, timeout time.Duration, signal *Signal, send func(raft.NodeID, []byte)) *Monitor {
	own := report{IsStarting: true}
	return &Monitor{id: id, timeout: timeout, signal: signal, send: send, own: own}
}

func (m *Monitor) interval() time.Duration { return m.timeout / Intervals }

// Progress is how far a member's work has come.
type Progress struct {
	Status           *raft.Status
	Saved, Persisted uint64     // the writes to the WAL that have started and finished
	Committed        raft.Index // on any member, as far as this one knows
	Applied          raft.Index
	UncommittedBytes uint64
	AppendedBytes    uint64 // to the WAL, since the start
}

// backlogBytes of uncommitted entries can delay a report noticeably.
const backlogBytes = 32 << 10

// Track is called whenever the progress may have changed.
func (m *Monitor) Track(p Progress, now time.Duration) {
	s := p.Status
	m.wal.track(p.Saved, p.Persisted, now)
	m.appended, m.volume = p.AppendedBytes, m.volume+p.AppendedBytes-m.appended
	if p.UncommittedBytes > backlogBytes {
		m.loadedUntil = now + 2*m.timeout
	}
	if m.own.IsStarting { // replay and catch-up after a restart are no faults
		m.trackStart(p, now)
		return
	}
	m.apply.track(uint64(min(s.CommitIndex, s.DurableIndex)), uint64(p.Applied), now)
	m.replication.track(uint64(p.Committed), uint64(s.CommitIndex), now)
}

// trackStart decides when report.IsStarting ends. After a restart a member replays its log and catches up, so it is far
// behind for a while, and Track must not count that as a slow state machine or link. The start is over when the member
// has applied all that is committed. Under steady writes that moment may never come, so it is also over when the member
// applies an entry within a timeout of learning of its commit, and when it leads.
func (m *Monitor) trackStart(p Progress, now time.Duration) {
	if p.Status.Leader == 0 || p.Committed == 0 { // it does not know yet how far behind it is
		return
	}
	m.catchUp.track(uint64(p.Committed), uint64(p.Applied), now)
	hasShortDelay := m.catchUp.shortest > 0 && m.catchUp.shortest < m.timeout
	keepsUp := p.Applied >= p.Committed || hasShortDelay
	m.own.IsStarting = !keepsUp && p.Status.Role != raft.Leader
}

// Late reports that the owner ran later than it was scheduled to.
func (m *Monitor) Late(by time.Duration) { m.late = max(m.late, by) }

// Pin records that an operator has chosen the leader of a term.
func (m *Monitor) Pin(term raft.Term) { m.own.PinnedTerm = max(m.own.PinnedTerm, term) }

// EndInterval judges this member, and sends the requests that are due.
func (m *Monitor) EndInterval(s *raft.Status, now time.Duration) View {
	m.now = now
	m.followMembers(s)
	m.followLeader(s)
	m.measure()
	m.measureOwnWork()
	m.probeForPeers()
	m.own.Stalled = m.firstStalled()
	m.judgeCPU()
	m.verdict.update(m.firstSlow(), m.own.Stalled, &m.own.Delays, m.peerScore())
	if s.Role == raft.Leader && m.verdict.degraded >= Link {
		m.verdict = verdict{} // it was about the link to another leader
	}
	hasLackedCPU := m.cpu.degraded != None || m.cpu.hasRelapsed()
	m.own.IsUnfit = m.signal.LacksSpace.Load() || m.verdict.hasRelapsed() || hasLackedCPU
	m.own.LacksCPU = m.cpu.degraded != None && !m.cpu.hasRecovered
	m.own.Degraded, m.own.HasRecovered = m.verdict.degraded, m.verdict.hasRecovered
	m.own.Score = uint16(m.verdict.score)
	m.own.Reach, m.own.Distance = m.reach(s), m.distance.update(m.quorumDistance())
	m.measureWaits()
	m.measureCongestion()
	m.proxy = m.chooseProxy()
	m.request()
	return m.view(s)
}

func (m *Monitor) measure() {
	d := Delays{
		WAL: m.wal.endInterval(m.now), Apply: m.apply.endInterval(m.now),
		Link: m.leaderDelay(), Replication: m.replication.endInterval(m.now),
	}
	if m.signal.Store != nil {
		d[StoreRead], d[StoreWrite] = m.signal.Store.Delays()
	}
	if m.late >= m.timeout/2 {
		d = m.own.Delays // the process was paused, which would look like a stall of all its components
	}
	d[CPU] = m.late
	for c := range d {
		m.windows[c].add(d[c])
		m.own.Recent[c] = m.windows[c].recent()
	}
	m.volume -= m.volume / volumeIntervals
	m.own.Delays, m.late = d, 0
}

func (m *Monitor) view(s *raft.Status) View {
	member := func(id raft.NodeID, r *report, distance time.Duration) Member {
		return Member{id, r.Delays, r.cause(), r.Stalled, r.Degraded != None && r.HasRecovered, distance}
	}
	v := View{Self: member(m.id, &m.own, 0), WritesStalled: m.areWritesStalled(s)}
	for _, p := range m.peers {
		if m.reports(p) {
			v.Peers = append(v.Peers, member(p.id, &p.report, p.link.distance()))
		}
	}
	if m.proxy != nil && !m.signal.NoReroute {
		v.Proxy, v.IsProxyCongested = m.proxy.id, m.now < m.proxy.congestedUntil
	}
	return v
}

// Health returns what leader placement needs to know about a member.
func (m *Monitor) Health(id raft.NodeID) raft.Health {
	r := &m.own
	if id != m.id {
		p := m.peer(id)
		if p == nil || !m.reports(p) {
			return raft.Health{ID: id}
		}
		r = &p.report
	}
	// Without this, a voter that has just become slow would be preferred to one that is fast in its hold time.
	isPoorSuccessor := m.own.leadsPoorly() && r.localWait() >= max(m.interval(), m.own.localWait()/slowFactor)
	return raft.Health{
		ID: id, Degraded: r.leadsPoorly() || r.IsStarting, Stalled: r.Stalled != None,
		Unfit: r.IsUnfit || r.Degraded != None || isPoorSuccessor,
		Reach: int(r.Reach), Distance: raft.Nanos(r.Distance), Pinned: r.PinnedTerm == r.Term,
	}
}

// MayBeStalled reports whether a peer's disk may have stalled.
func (m *Monitor) MayBeStalled(id raft.NodeID) bool {
	p := m.peer(id)
	return p != nil && (!p.report.isHealthy() || p.report.Recent[WAL] >= m.interval())
}
