package client

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Load makes linearizable reads at readers and writes at writers, at random times within a duration.
func (c *Clients) Load(readers, writers []*cluster.Member, duration time.Duration) {
	w, inFaultPhase := c.W, c.W.Chaos
	schedule := func(at []*cluster.Member, call func(*cluster.Member)) {
		w.After(loop.Between(w.Rand, 0, duration), func() {
			if m := loop.Pick(w.Rand, at...); m.Up && w.Chaos == inFaultPhase {
				call(m)
			}
		})
	}
	c.Extra(func() {
		for range 40 {
			schedule(readers, c.readLinearizable)
		}
		for range 15 {
			schedule(writers, func(m *cluster.Member) { c.Register(c.Write(-1, m, w.Rand.IntN(w.Knobs.Keys))) })
		}
	})
}

func (c *Clients) readLinearizable(m *cluster.Member) {
	check.CountCase(c.W, "read at a learner of a deposed leader", roles.Of(m).isLearner && followsDeposed(m))
	c.Ask(m, check.Ask{Level: plan.Linearizable})
}

// followsDeposed reports whether m's leader still leads, although a later one has committed an entry.
func followsDeposed(m *cluster.Member) bool {
	s, checker := m.Group.Status(), check.CheckerOf(m.W)
	if s.Leader == 0 || !m.W.Member(s.Leader).Up || checker.CommittedTo() == 0 {
		return false
	}
	leads := m.W.Member(s.Leader).Group.Status().Role == raft.Leader
	return leads && checker.CommittedEntry(checker.CommittedTo()).Term > s.Term
}

// role is what CoverRole last saw of a member.
type role struct{ isLearner, isCorrupt bool }

var roles = cluster.NewNote[role]()

// CoverRole counts what happens to the learners of a run with sites.
func CoverRole(m *cluster.Member, s raft.Status) {
	if !operator.HasSites(m.W) {
		return
	}
	own, _ := s.Configuration.Member(m.ID)
	was, is := *roles.Of(m), role{isLearner: own.Suffrage == raft.Learner, isCorrupt: m.Disk.Rotten}
	*roles.Of(m) = is
	reads := slices.ContainsFunc(Calls.Of(m).Waits, func(op *Operation) bool { return !op.Write && op.Level.Strict() })
	check.CountCase(m.W, "promotion during a read", reads && was.isLearner && own.Suffrage == raft.Voter)
	check.CountCase(m.W, "demotion during a read", reads && !was.isLearner && is.isLearner && own.Old == raft.Voter)
	check.CountCase(m.W, "repair of a learner", is.isLearner && was.isCorrupt && !is.isCorrupt)
}

// CoverInstall counts the snapshots that learners install while clients wait.
func CoverInstall(m *cluster.Member, e raft.Event) {
	installs := e.Kind == raft.EventInstalled && roles.Of(m).isLearner
	check.CountCase(m.W, "snapshot at a learner during a call", installs && len(Calls.Of(m).Waits) > 0)
}

// coverServed counts the calls that learners have served in the fault phase.
func coverServed(op *Operation) {
	m, w := op.M, op.M.W
	if !roles.Of(m).isLearner || !m.Up || !w.Chaos || op.Outcome != record.OutcomeApplied {
		return
	}
	cfg := m.Group.Status().Configuration
	check.CountCase(w, "write at a learner", op.Write)
	check.CountCase(w, "linearizable read at a learner", !op.Write && op.Level == plan.Linearizable)
	check.CountCase(w, "call at one of ten learners", len(cfg.Members)-len(cfg.Voters()) >= 10)
	check.CountCase(w, "call at a replaced learner", m.Recycled)
	check.CountCase(w, "call at a slow learner", w.Now < max(m.Disk.SlowUntil, m.SlowMachine))
}
