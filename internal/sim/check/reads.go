package check

import (
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Ask is a read request's consistency level and its parameters.
type Ask struct {
	Level    plan.Level
	Index    raft.Index    // for plan.AtLeast
	Age      time.Duration // for plan.AtMostOld
	Hopeless bool          // it may never be served
}

// Of converts the consistency level to a host.Level.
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

// Floor returns the lowest index that a read starting now on a member must reflect.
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
		const granularity = 2 // clock resolution, in nanoseconds
		since := m.LastShown(m.Clock() - a.Age - granularity)
		const before = 1 // nanosecond: a commit at the instant of resuming may come after the read started
		return c.commitIndexAt(min(m.W.Now, max(since, m.WokeAt(m.W.Now)-before)))
	}
	return c.CommittedTo()
}

// LeaseFloor returns the lowest index that a lease read starting now must reflect. After a clock jump too large for
// leases to tolerate, such reads may be as stale as the time of the jump, until the lease promises expire.
func (c *Checker) LeaseFloor() raft.Index {
	lasts, _ := c.W.Knobs.PromiseLasts()
	for len(c.Jumps) > 0 && c.Jumps[0]+lasts < c.W.Now {
		c.Jumps = c.Jumps[1:]
	}
	if len(c.Jumps) > 0 {
		return c.commitIndexAt(c.Jumps[0])
	}
	return c.CommittedTo()
}

// Shown records that a member's response to a client reflected entry i. A Monotonic read on that member must not
// reflect less, even after a restart.
func (c *Checker) Shown(m *cluster.Member, i raft.Index) {
	Pasts.Of(m).Shown = max(Pasts.Of(m).Shown, i)
}

// Fresh checks that a read reflects what its consistency level promises, that the member's state machine has applied
// that entry, and that a member's local reads are monotonic.
func (c *Checker) Fresh(m *cluster.Member, op *record.Call, a Ask, i raft.Index) {
	if i < op.Floor {
		c.W.Fail("Read Freshness", "%v (%v) reflects entry %d, want at least %d", op, a.Of(), i, op.Floor)
	}
	if op.Level == plan.Local {
		if i < Progresses.Of(m).local {
			c.W.Fail("Read Freshness", "%v (local) reflects entry %d, but an earlier read reflected %d",
				op, i, Progresses.Of(m).local)
		}
		Progresses.Of(m).local = i
	}
	if i > c.CommittedTo() {
		c.W.Fail("Read Freshness", "%v claims to reflect entry %d, but the commit index is %d", op, i, c.CommittedTo())
		return
	}
	if at, _ := c.stateAt(i); m.Machine.Applied < at {
		c.W.Fail("Read Freshness", "%v claims to reflect entry %d, but the state machine is at command %d, want %d",
			op, i, m.Machine.Applied, at)
	}
}
