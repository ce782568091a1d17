package client

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// DrawAsk draws a read's consistency level and its staleness bound.
func (c *Clients) DrawAsk() check.Ask {
	w := c.W
	n, l := 0, plan.Linearizable
	for _, weight := range w.Knobs.Leases.Weights {
		n += weight
	}
	for n = w.Rand.IntN(n); n >= w.Knobs.Leases.Weights[l]; l++ {
		n -= w.Knobs.Leases.Weights[l]
	}
	a := check.Ask{Level: l}
	switch last := check.CheckerOf(w).CommittedTo(); l {
	case plan.AtMostOld:
		a.Age = loop.Pick(w.Rand, 0, 10*time.Millisecond, 200*time.Millisecond, w.Knobs.ElectionTimeout()/2,
			loop.Between(w.Rand, 0, 100*time.Second))
	case plan.AtLeast:
		a.Index = loop.Pick(w.Rand, last, raft.Index(w.Rand.Uint64N(uint64(last)+1)), last+1,
			last+raft.Index(w.Rand.IntN(100)))
		a.Hopeless = a.Index > last
	}
	if n := w.Knobs.Leases.Monotonic; n > 0 && w.Chance(n) { // replaces the level drawn above
		return check.Ask{Level: plan.Monotonic}
	}
	return a
}

// Read reads a register on a member. Client -1 is anonymous.
func (c *Clients) Read(client int, m *cluster.Member, key int, a check.Ask) *Operation {
	w, checker := c.W, check.CheckerOf(c.W)
	w.Report.Reads++
	op := c.operation(client, m, key)
	op.Ask, op.Level, op.condition, op.shardSteps = a, a.Level, conditionOf(w, m), m.StepsShard
	op.Floor, op.startCommit = checker.Floor(m, a), checker.CommittedTo()
	w.ReachIf(record.OlderThanShown, a.Level == plan.Monotonic && m.Group.AppliedIndex() < op.Floor)
	w.Report.ReadsBy[a.Level][op.condition].Asked++
	w.ReachIf(record.LeaseOfDeposed, a.Level == plan.Lease && op.condition == record.Deposed)
	if m.Group.Status().Role == raft.Leader && m.Commit < op.Floor {
		w.Report.ReadsOfDeposed++
	}
	w.LogCall(&op.Call, false)
	var err error
	if op.read, err = m.Group.Read(a.Of()); err != nil {
		c.endRead(op, 0, err)
	}
	return op
}

// endRead records a read's response, which reflects the entries up to i, and checks what its level promises.
func (c *Clients) endRead(op *Operation, i raft.Index, err error) {
	op.Ended = true
	m, w := op.M, c.W
	if err != nil {
		w.LogCall(&op.Call, true)
		return
	}
	op.Outcome, op.Index, op.Return = record.OutcomeApplied, i, w.Steps
	op.Value = m.Machine.Values[op.Key]
	w.LogCall(&op.Call, true)
	w.Report.ReadsBy[op.Level][op.condition].Responded++
	// No message can make a round trip within one shard step, so the member responded without contacting the others.
	if m.StepsShard <= op.shardSteps+1 && len(m.Group.Status().Configuration.Voters()) > 1 {
		switch op.Level {
		case plan.Lease:
			w.Report.ReadsUnderLease++
		case plan.AtMostOld:
			w.Report.ReadsNotOld++
		}
	}
	w.ReachIf(record.StaleLease, op.stale())
	check.CheckerOf(w).Fresh(m, &op.Call, op.Ask, i)
	check.CheckerOf(w).Shown(m, i)
}

// stale reports whether a lease read misses something that it would reflect if no clock had jumped. Such a read is
// not ordered with the linearizable reads and the writes.
func (op *Operation) stale() bool {
	return op.Level == plan.Lease && !op.Write && op.Index < op.startCommit
}

// conditionOf classifies the state of a member that receives a read, for the read counters.
func conditionOf(w *cluster.World, m *cluster.Member) record.Condition {
	s := m.Group.Status()
	own, _ := s.Configuration.Member(m.ID)
	switch leader := w.Leader(); {
	case m.Group.Err() != nil:
		return record.IsBroken
	case m.Paused():
		return record.IsPaused
	case s.Role == raft.Leader && leader != m:
		return record.Deposed
	case isIsolated(w.Network, m, s.Configuration.Configuration):
		return record.IsCutOff
	case s.Role == raft.Leader && len(operator.Requests.Of(m).TransferRequests) > 0:
		return record.Transfers
	case s.Role == raft.Leader:
		return record.Leads
	case s.Leader == 0:
		return record.Stands
	case own.Suffrage == raft.Learner:
		return record.Learns
	}
	return record.Follows
}

// isIsolated reports whether a member has no quorum to which it is connected in both directions.
func isIsolated(n *cluster.Network, m *cluster.Member, cfg raft.Configuration) bool {
	reaches := func(id raft.NodeID) bool {
		return id == m.ID || !n.Link(m.ID, id).Cut && !n.Link(id, m.ID).Cut
	}
	return len(cfg.Voters()) > 0 && !cluster.Enough(cfg, reaches)
}
