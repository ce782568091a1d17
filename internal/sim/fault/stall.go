package fault

import (
	"maps"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// injectStall stalls a member's disk for a while, and sometimes those of others too. Some members continue when their
// disk recovers, and some die first.
func injectStall(w *cluster.World, m *cluster.Member) {
	timeout := w.Knobs.ElectionTimeout()
	longest := loop.Pick(w.Rand, timeout, 3*timeout, 80*time.Second)
	if w.Chance(200) {
		for _, o := range w.Members {
			if o != m && w.Chance(400) {
				stall(o, loop.Between(w.Rand, 0, longest))
			}
		}
	}
	stall(m, loop.Between(w.Rand, 0, longest))
}

func stall(m *cluster.Member, delay time.Duration) {
	if !m.Up {
		return
	}
	w := m.W
	w.Report.Stalls++
	w.Strikes(plan.FaultStall, m)
	m.StuckUntil, m.StuckButReads = w.Now+delay, w.Chance(300)
	m.Logf("has a disk that is stuck until %v, reads: %v", m.StuckUntil, !m.StuckButReads)
	if w.Chance(300) {
		later(m, delay, func() {
			w.Report.DeathsStuck++
			m.Die(cluster.Death{Power: w.Chance(500), Keep: w.Rand.Float64()})
		})
	}
}

// stalledLeader tracks a leader's disk progress and heartbeats.
type stalledLeader struct {
	// The tick since which the leader's disk has been behind the commit index without making progress.
	since   uint64
	term    raft.Term
	durable raft.Index // its durable index since then

	stalls       int       // how many times this process has reported raft.EventStalled
	transferTerm raft.Term // of its last attempt to transfer leadership

	lastSent map[raft.NodeID]uint64 // the leader's tick at which each peer was last sent AppendEntries
}

var stalledLeaders = cluster.NewProcessNote[stalledLeader]()

// Patience returns for how many ticks a leader may stay in office while its disk is stalled behind the commit index.
// The timeout is longer for a leader that has already transferred leadership because of its disk.
func Patience(m *cluster.Member) uint64 {
	timeouts := 2
	if l := stalledLeaders.Of(m); l.stalls > 1 || l.transferTerm == l.term {
		timeouts = 9
	}
	return uint64(timeouts*m.W.Knobs.Raft.ElectionTicks + 2)
}

// CountStall counts how many times a leader reports a stalled disk, and notes its attempts to transfer leadership.
func CountStall(m *cluster.Member, e raft.Event) {
	switch l := stalledLeaders.Of(m); e.Kind {
	case raft.EventStalled:
		l.stalls++
	case raft.EventTransfer:
		l.since, l.transferTerm = m.Ticks, e.Term
	}
}

// FollowStall checks that a leader with a stalled disk tries to transfer leadership in time if the others keep up, and
// that a leader sends heartbeats.
func FollowStall(m *cluster.Member, s raft.Status) {
	l := stalledLeaders.Of(m)
	ahead := s.Role == raft.Leader && s.CommitIndex > s.DurableIndex && othersKeepUp(s)
	if s.Role != raft.Leader || s.Term != l.term || s.Asleep {
		l.lastSent = nil
	}
	if !ahead || s.Term != l.term || s.DurableIndex != l.durable {
		l.term, l.durable, l.since = s.Term, s.DurableIndex, m.Ticks
	}
	slowSaveMemory := uint64(2 * m.W.Knobs.Raft.ElectionTicks) // the others' last save may have been slow
	if ahead && m.Ticks-l.since > Patience(m)+slowSaveMemory {
		m.W.Fail("Liveness", "n%d is still leader although its disk has been stalled for %d ticks: %v",
			m.ID, m.Ticks-l.since, s)
	}
	if s.Role == raft.Leader && !s.Asleep {
		l.checkHeartbeats(m, s)
	}
}

// othersKeepUp reports whether a majority of the voters responds, and has the leader's whole log.
func othersKeepUp(s raft.Status) bool {
	voters, keepingUp := s.Configuration.Voters(), 0
	for _, p := range s.Peers {
		if p.Active && !p.Probing && p.MatchIndex == s.LastIndex && slices.Contains(voters, p.ID) {
			keepingUp++
		}
	}
	return s.Configuration.AtRest() && keepingUp > len(voters)/2
}

// Beat records that AppendEntries was sent.
func Beat(m *cluster.Member, to raft.NodeID, msg raft.Message) {
	request, ok := msg.(raft.AppendEntries)
	sent := stalledLeaders.Of(m).lastSent
	if !ok || sent == nil {
		return
	}
	sent[to] = max(sent[to], m.Ticks)
	if len(request.Entries) > 0 { // they replace a heartbeat that is due within half an interval
		sent[to] = m.Ticks + uint64(m.W.Knobs.HeartbeatTicks()/2)
	}
}

// checkHeartbeats checks that a leader sends AppendEntries to each peer on time, whatever its disk does.
func (l *stalledLeader) checkHeartbeats(m *cluster.Member, s raft.Status) {
	const slack = 2 // ticks: one for the clock, and one for the shard, which keeps its own count
	if l.lastSent == nil {
		l.lastSent = make(map[raft.NodeID]uint64)
	}
	for _, p := range s.Peers {
		if _, ok := l.lastSent[p.ID]; !ok {
			l.lastSent[p.ID] = m.Ticks
		}
		if silent := int(m.Ticks) - int(l.lastSent[p.ID]); silent > m.W.Knobs.HeartbeatTicks()+slack {
			m.W.Fail("Liveness", "n%d leads and has sent nothing to n%d for %d ticks: %v", m.ID, p.ID, silent, s)
		}
	}
	maps.DeleteFunc(l.lastSent, func(id raft.NodeID, _ uint64) bool {
		return !slices.ContainsFunc(s.Peers, func(p raft.PeerStatus) bool { return p.ID == id })
	})
}

// TransferSlack is the time that a leader with a stalled disk needs to transfer leadership on a healthy network, beyond
// its timeout: message round trips, a vote, and syncing two entries.
const TransferSlack = time.Second

// Never64 is a time that is never reached.
const Never64 = time.Duration(1<<63 - 1)
