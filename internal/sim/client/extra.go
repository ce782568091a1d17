package client

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// Extra runs f, which makes calls outside the regular workload, unless the run's options omit such calls. f has its own
// random source, so its draws do not affect the rest of the run.
func (c *Clients) Extra(f func()) {
	c.W.Apart(func() {
		if !plan.LeavesOutCalls(&c.W.Options) {
			f()
		}
	})
}

// Ask reads a random register on m.
func (c *Clients) Ask(m *cluster.Member, a check.Ask) {
	c.Register(c.Read(-1, m, c.W.Rand.IntN(c.W.Knobs.Keys), a))
}

// AskLater calls Ask after a delay, if m's current process is still running then.
func (c *Clients) AskLater(m *cluster.Member, delay time.Duration, a check.Ask) {
	incarnation := m.Incarnation
	c.W.After(delay, func() {
		if m.Up && m.Incarnation == incarnation && !c.Stopped {
			c.Ask(m, a)
		}
	})
}

// Unrest is called when a leader is elected or steps down. It soon sends some calls to members that do not know yet:
// their responses may be wrong, and few calls would reach them by chance.
func (c *Clients) Unrest() {
	c.Extra(func() {
		for range 6 {
			c.W.After(loop.Between(c.W.Rand, 0, c.W.Knobs.ElectionTimeout()/2), c.callStaleFollower)
		}
	})
}

// callStaleFollower calls a member that still follows a deposed leader, if there is one.
func (c *Clients) callStaleFollower() {
	w := c.W
	var term raft.Term
	for _, m := range w.Members {
		if m.Up {
			term = max(term, m.Group.Status().Term)
		}
	}
	first := w.Rand.IntN(len(w.Members))
	for i := range w.Members {
		m := w.Members[(first+i)%len(w.Members)]
		if c.Stopped || !m.Up {
			continue
		}
		s := m.Group.Status()
		leads := func(id raft.NodeID) bool { return w.Member(id).Group.Status().Role == raft.Leader }
		if s.Leader != 0 && (s.Term < term || w.Member(s.Leader).Up && !leads(s.Leader)) {
			c.call(m)
			return
		}
	}
}

func (c *Clients) call(m *cluster.Member) {
	if key := c.W.Rand.IntN(c.W.Knobs.Keys); c.W.Chance(400) {
		c.Register(c.Read(-1, m, key, c.DrawAsk()))
	} else {
		c.Register(c.Write(-1, m, key))
	}
}

// Elected is called when a leader is elected. It sends reads to other members that still believe they are leader.
func (c *Clients) Elected(leader *cluster.Member) {
	for _, m := range c.W.Members {
		if m != leader && m.Up && m.Group.Status().Role == raft.Leader && m.Group.Err() == nil {
			c.Extra(func() { c.readStaleLeader(m) })
		}
	}
}

// readStaleLeader reads from a member while it believes it is leader, and writes to other members meanwhile.
func (c *Clients) readStaleLeader(m *cluster.Member) {
	incarnation := m.Incarnation
	for range 8 {
		c.W.After(loop.Between(c.W.Rand, 0, c.W.Knobs.ElectionTimeout()/4), func() {
			if m.Up && m.Incarnation == incarnation && !c.Stopped && m.Group.Status().Role == raft.Leader {
				c.Register(c.Read(-1, m, c.W.Rand.IntN(c.W.Knobs.Keys), c.DrawAsk()))
			}
			if o := c.Choose(); o != m && o.Up && !c.Stopped {
				c.Register(c.Write(-1, o, c.W.Rand.IntN(c.W.Knobs.Keys)))
			}
		})
	}
}

// Rush makes some calls to members other than the victim, so that something is in flight when the victim dies.
func (c *Clients) Rush(victim *cluster.Member) {
	c.Extra(func() {
		for range 6 {
			c.W.After(loop.Between(c.W.Rand, 0, 2*c.W.Knobs.Latency), func() {
				if m := c.Choose(); m != victim && m.Up && !c.Stopped {
					c.call(m)
				}
			})
		}
	})
}

// PileUp queues many writes on a partitioned member. If it is leader, its log grows a long tail that is never
// committed, and the others may soon have a snapshot that replaces that tail.
func (c *Clients) PileUp(m *cluster.Member) {
	c.Extra(func() {
		for range 5 + c.W.Rand.IntN(40) {
			if c.Stopped || !m.Up {
				return
			}
			c.Register(c.Write(-1, m, c.W.Rand.IntN(c.W.Knobs.Keys)))
		}
	})
}

// AskAfterStart reads from a member that has just started, in the one run in three that has monotonic reads.
//
// That is when a monotonic read can be wrong: the member has on disk what it returned before, but cannot know that this
// is committed. The reads arrive while it recovers and reconnects. They also raise the index that it must reflect after
// its next restart. They have their own random source, so runs without monotonic reads are unaffected.
func AskAfterStart(m *cluster.Member) {
	c := ClientsOf(m.W)
	w := c.W
	if w.Knobs.Leases.Monotonic == 0 || plan.LeavesOutCalls(&w.Options) {
		return
	}
	incarnation, timeout := m.Incarnation, w.Knobs.ElectionTimeout()
	w.With(w.Stream(plan.OfMonotonic, uint64(m.ID), uint64(incarnation)), func() {
		for range 6 {
			w.After(loop.Between(w.Rand, 0, loop.Pick(w.Rand, 10*time.Millisecond, timeout, 2*timeout)), func() {
				if m.Up && m.Incarnation == incarnation && !c.Stopped {
					c.Register(c.Read(-1, m, w.Rand.IntN(w.Knobs.Keys), drawAfterStart(w, m)))
				}
			})
		}
	})
}

// drawAfterStart draws a read for a member that has just started. Half of these reads need no quorum, and must not make
// the member believe that it has caught up.
func drawAfterStart(w *cluster.World, m *cluster.Member) check.Ask {
	old := check.Ask{Level: plan.AtLeast, Index: 1 + raft.Index(w.Rand.Uint64N(uint64(check.Pasts.Of(m).Shown)+1))}
	old.Hopeless = old.Index > check.CheckerOf(w).CommittedTo()
	return loop.Pick(w.Rand, check.Ask{Level: plan.Monotonic}, check.Ask{Level: plan.Monotonic},
		check.Ask{Level: plan.Local}, old)
}
