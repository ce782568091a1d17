package client

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
)

// Extra lets f make calls that no client makes by itself, unless the run's options leave such calls out. What f
// draws changes nothing else in the run.
func (c *Clients) Extra(f func()) {
	c.W.Apart(func() {
		if !plan.LeavesOutCalls(&c.W.Options) {
			f()
		}
	})
}

// Ask reads some register at m.
func (c *Clients) Ask(m *cluster.Member, a check.Ask) {
	c.Begin(c.Read(-1, m, c.W.Rand.IntN(c.W.Knobs.Keys), a))
}

// AskLater is Ask after a delay, if the process that runs at m now still runs then.
func (c *Clients) AskLater(m *cluster.Member, delay time.Duration, a check.Ask) {
	incarnation := m.Incarnation
	c.W.After(delay, func() {
		if m.Up && m.Incarnation == incarnation && !c.Stopped {
			c.Ask(m, a)
		}
	})
}

// Unrest records that a leader was elected or gave up. Soon after, some calls go to members that have not heard
// of it: there a response can be wrong, and by chance alone few calls would go there.
func (c *Clients) Unrest() {
	c.Extra(func() {
		for range 6 {
			c.W.After(loop.Between(c.W.Rand, 0, c.W.Knobs.ElectionTimeout()/2), c.callOutdated)
		}
	})
}

// callOutdated makes a call to a member that follows a leader of before, if there is such a member.
func (c *Clients) callOutdated() {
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
		c.Begin(c.Read(-1, m, key, c.DrawAsk()))
	} else {
		c.Begin(c.Write(-1, m, key))
	}
}

// Elected records that a leader was elected. Other members may still believe that they lead, and are asked.
func (c *Clients) Elected(leader *cluster.Member) {
	for _, m := range c.W.Members {
		if m != leader && m.Up && m.Group.Status().Role == raft.Leader && m.Group.Err() == nil {
			c.Extra(func() { c.doubt(m) })
		}
	}
}

// doubt asks a member for as long as it believes that it leads, while others are written to.
func (c *Clients) doubt(m *cluster.Member) {
	incarnation := m.Incarnation
	for range 8 {
		c.W.After(loop.Between(c.W.Rand, 0, c.W.Knobs.ElectionTimeout()/4), func() {
			if m.Up && m.Incarnation == incarnation && !c.Stopped && m.Group.Status().Role == raft.Leader {
				c.Begin(c.Read(-1, m, c.W.Rand.IntN(c.W.Knobs.Keys), c.DrawAsk()))
			}
			if o := c.Choose(); o != m && o.Up && !c.Stopped {
				c.Begin(c.Write(-1, o, c.W.Rand.IntN(c.W.Knobs.Keys)))
			}
		})
	}
}

// Rush makes some calls to other members than the victim, so that something is in flight when the victim dies.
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

// PileUp makes many writes wait on a member that was cut off. If it leads, its log gets a long end that is never
// committed, and soon the others may have a snapshot that replaces that end.
func (c *Clients) PileUp(m *cluster.Member) {
	c.Extra(func() {
		for range 5 + c.W.Rand.IntN(40) {
			if c.Stopped || !m.Up {
				return
			}
			c.Begin(c.Write(-1, m, c.W.Rand.IntN(c.W.Knobs.Keys)))
		}
	})
}

// AskAfterStart makes reads on a member that has just started, in the runs that have monotonic reads: one run of
// three.
//
// That is when a monotonic read can be wrong. The member has on its disk what it has shown before, and cannot know
// that this is committed. Reads come while it recovers and hears of the others, and also to make known what it has
// shown, for its next death. They draw from a source of their own, so runs without monotonic reads are not changed
// by this.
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
					c.Begin(c.Read(-1, m, w.Rand.IntN(w.Knobs.Keys), drawAfterStart(w, m)))
				}
			})
		}
	})
}

// drawAfterStart is what a member is asked for after its start. Half of it needs no majority, and must not make
// the member believe that it has caught up.
func drawAfterStart(w *cluster.World, m *cluster.Member) check.Ask {
	old := check.Ask{Level: plan.AtLeast, Index: 1 + raft.Index(w.Rand.Uint64N(uint64(check.Pasts.Of(m).Shown)+1))}
	old.Hopeless = old.Index > check.CheckerOf(w).CommittedTo()
	return loop.Pick(w.Rand, check.Ask{Level: plan.Monotonic}, check.Ask{Level: plan.Monotonic},
		check.Ask{Level: plan.Local}, old)
}
