package check

import (
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// Ask is what a client wants of a read.
type Ask struct {
	Level    plan.Level
	Index    raft.Index    // of plan.AtLeast
	Age      time.Duration // of plan.AtMostOld
	Hopeless bool          // it may never be served
}

// Of returns the level as the host knows it.
func (a Ask) Of() host.Level {
	switch a.Level {
	case plan.Lease:
		return host.Lease
	case plan.AtMostOld:
		return host.AtMostOld(a.Age)
	case plan.AtLeast:
		return host.AtLeast(a.Index)
	case plan.Local:
		return host.Local
	case plan.Monotonic:
		return host.Monotonic
	}
	return host.Linearizable
}

// Floor returns the entry that a read which starts now at a member must reflect.
func (c *Checker) Floor(m *cluster.Member, a Ask) raft.Index {
	switch a.Level {
	case plan.AtLeast:
		return a.Index
	case plan.Local:
		return 0
	case plan.Monotonic:
		return Pasts.Of(m).Shown
	case plan.Lease:
		return c.LeaseFloor()
	case plan.AtMostOld:
		const granularity = 2 // nanoseconds, of clocks
		since := m.LastShown(m.Clock() - a.Age - granularity)
		const before = 1 // nanosecond: what is committed at the very moment of waking may come after the read started
		return c.committedBy(min(m.W.Now, max(since, m.WokeAt(m.W.Now)-before)))
	}
	return c.CommittedTo()
}

// LeaseFloor returns the entry that a lease read which starts now must reflect. After a clock has jumped farther
// than leases bear, such reads may be as old as the jump, for as long as a promise lasts.
func (c *Checker) LeaseFloor() raft.Index {
	lasts, _ := c.W.Knobs.PromiseLasts()
	for len(c.Jumps) > 0 && c.Jumps[0]+lasts < c.W.Now {
		c.Jumps = c.Jumps[1:]
	}
	if len(c.Jumps) > 0 {
		return c.committedBy(c.Jumps[0])
	}
	return c.CommittedTo()
}

// Shown records that a client's response from a member has reflected entry i. A Monotonic read at that member, in
// whichever later incarnation, must not reflect less.
func (c *Checker) Shown(m *cluster.Member, i raft.Index) {
	Pasts.Of(m).Shown = max(Pasts.Of(m).Shown, i)
}

// Fresh checks that a read reflects what its consistency level promises, that the member's state machine has applied
// it, and that a member's local reads never go back.
func (c *Checker) Fresh(m *cluster.Member, op *record.Call, a Ask, i raft.Index) {
	if i < op.Floor {
		c.W.Fail("Read Freshness", "%v (%v) reflects entry %d, and must reflect %d", op, a.Of(), i, op.Floor)
	}
	if op.Level == plan.Local {
		if i < Progresses.Of(m).local {
			c.W.Fail("Read Freshness", "%v (local) reflects entry %d, and one before it has reflected %d",
				op, i, Progresses.Of(m).local)
		}
		Progresses.Of(m).local = i
	}
	if i > c.CommittedTo() {
		c.W.Fail("Read Freshness", "%v is said to reflect entry %d, and %d is committed", op, i, c.CommittedTo())
		return
	}
	if at, _ := c.stateAt(i); m.Machine.Applied < at {
		c.W.Fail("Read Freshness", "%v is said to reflect entry %d, and the machine is after command %d of %d",
			op, i, m.Machine.Applied, at)
	}
}
