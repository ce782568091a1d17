package fault

import (
	"maps"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
)

// harmStall makes a disk unresponsive for a while, and sometimes the disks of others with it. Some members
// go on when their disk does, and some end first.
func harmStall(w *cluster.World, m *cluster.Member) {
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
	m.Tell("has a disk that is stuck until %v, reads: %v", m.StuckUntil, !m.StuckButReads)
	if w.Chance(300) {
		later(m, delay, func() {
			w.Report.DeathsStuck++
			m.Die(cluster.Death{Power: w.Chance(500), Keep: w.Rand.Float64()})
		})
	}
}

// stalledLeader is what a leader can see of its own disk, and does about it.
type stalledLeader struct {
	// The others have committed, since that tick of the leader's clock, what its own disk does not have.
	since   uint64
	term    raft.Term
	durable raft.Index // what its disk has had since then

	stalls int // how often this process has said that its disk is stuck: raft.EventStalled

	beats map[raft.NodeID]uint64 // when, in the leader's ticks, each of the others was last sent AppendEntries
}

var stalledLeaders = cluster.NewProcessNote[stalledLeader]()

// Patience is for how many ticks a leader may go on although the others have committed what its own disk does not
// have. A leader that has handed over before because of its disk is more patient.
func Patience(m *cluster.Member) uint64 {
	timeouts := 2
	if stalledLeaders.Of(m).stalls > 1 {
		timeouts = 9
	}
	return uint64(timeouts*m.W.Knobs.Raft.ElectionTicks + 2)
}

// CountStall counts how often a leader says that its disk is stuck.
func CountStall(m *cluster.Member, e raft.Event) {
	if e.Kind == raft.EventStalled {
		stalledLeaders.Of(m).stalls++
	}
}

// FollowStall checks that a leader with a stuck disk resigns in time, and that a leader is not silent.
func FollowStall(m *cluster.Member, s raft.Status) {
	l := stalledLeaders.Of(m)
	ahead := s.Role == raft.Leader && s.CommitIndex > s.DurableIndex
	if s.Role != raft.Leader || s.Term != l.term || s.Asleep {
		l.beats = nil
	}
	if !ahead || s.Term != l.term || s.DurableIndex != l.durable {
		l.term, l.durable, l.since = s.Term, s.DurableIndex, m.Ticks
	}
	if ahead && m.Ticks-l.since > Patience(m) {
		m.W.Fail("Liveness", "n%d leads although its disk has been stuck for %d ticks: %v", m.ID, m.Ticks-l.since, s)
	}
	if s.Role == raft.Leader && !s.Asleep {
		l.followBeats(m, s)
	}
}

// Beat records that AppendEntries was sent.
func Beat(m *cluster.Member, to raft.NodeID, msg raft.Message) {
	if _, ok := msg.(raft.AppendEntries); ok && stalledLeaders.Of(m).beats != nil {
		stalledLeaders.Of(m).beats[to] = m.Ticks
	}
}

// followBeats checks that a leader sends something to each of the others at its intervals, whatever its disk does.
func (l *stalledLeader) followBeats(m *cluster.Member, s raft.Status) {
	const slack = 2 // ticks: the clock's, and those of the shard, which counts by itself
	if l.beats == nil {
		l.beats = make(map[raft.NodeID]uint64)
	}
	for _, p := range s.Peers {
		if _, ok := l.beats[p.ID]; !ok {
			l.beats[p.ID] = m.Ticks
		}
		if silent := m.Ticks - l.beats[p.ID]; silent > uint64(m.W.Knobs.HeartbeatTicks()+slack) {
			m.W.Fail("Liveness", "n%d leads and has sent nothing to n%d for %d ticks: %v", m.ID, p.ID, silent, s)
		}
	}
	maps.DeleteFunc(l.beats, func(id raft.NodeID, _ uint64) bool {
		return !slices.ContainsFunc(s.Peers, func(p raft.PeerStatus) bool { return p.ID == id })
	})
}

// HandoverSlack is for what a leader with a stuck disk needs beside waiting, in a calm network: messages there and
// back, a vote, and two entries made durable.
const HandoverSlack = time.Second

// Never64 is a time that does not come.
const Never64 = time.Duration(1<<63 - 1)
