package fault

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// A fault does harm only if a client gets a wrong response. The functions of this file make the calls that could be,
// at the moment at which they could be.

// askBoth has clients ask a leader that may have lost its office, and write to the others, for some time.
func askBoth(w *cluster.World, m *cluster.Member, long time.Duration) {
	c := client.ClientsOf(w)
	c.Extra(func() {
		for range 20 {
			w.After(loop.Between(w.Rand, 0, long), func() {
				if a := c.DrawAsk(); m.Up && !c.Stopped {
					if w.Chance(500) {
						a = check.Ask{Level: plan.Lease}
					}
					c.Ask(m, a)
				}
			})
			w.After(loop.Between(w.Rand, 0, long), func() {
				if o := c.Choose(); o != m && o.Up && !c.Stopped {
					c.Begin(c.Write(-1, o, w.Rand.IntN(w.Knobs.Keys)))
				}
			})
		}
	})
}

// freshen asks a member for linearizable reads: they make sure how fresh its state is.
func freshen(c *client.Clients, m *cluster.Member) {
	w := c.W
	c.Extra(func() {
		for range 3 {
			w.After(loop.Between(w.Rand, 0, 2*w.Knobs.Latency), func() {
				if m.Up && !m.Paused() && !c.Stopped {
					c.Ask(m, check.Ask{})
				}
			})
		}
	})
}

// askAtWaking asks a member whose host is suspended, just when it resumes, for reads that may be some time old. The
// member's clock does not tell it how long it was suspended, so it must not take what it knew before for new. How old
// the responses may be is measured by a clock that has gone on.
func askAtWaking(c *client.Clients, m *cluster.Member) {
	w, incarnation, at := c.W, m.Incarnation, m.PausedUntil
	c.Extra(func() {
		for range 4 {
			age := loop.Between(w.Rand, 0, loop.Pick(w.Rand, 500*time.Millisecond, 2*w.Knobs.ElectionTimeout()))
			w.After(at-w.Now+loop.Between(w.Rand, 0, 30*time.Millisecond), func() {
				if m.Up && m.Incarnation == incarnation && !c.Stopped {
					w.Reach(record.WakesFresh)
					c.Ask(m, check.Ask{Level: plan.AtMostOld, Age: age})
				}
			})
		}
	})
}

// GivesUp lets callers leave while their commands are being applied. The simulator steps a member's parts one
// after the other, so elsewhere a caller leaves before its command is looked at, or after it is done.
//
// Most callers leave if a later term has started. Then an entry of that term may be in the same batch, and what the
// entry says of commands that were not applied is not about the commands in this batch.
func GivesUp(r *cluster.Register, batch []host.Entry) {
	m := r.M
	if m.Group == nil || !m.W.Chaos {
		return // it is starting, or nobody is to be in a hurry
	}
	term := m.Group.Status().Term
	for i := range batch {
		op := waitsFor(m, batch[i].Proposal)
		if op == nil || op.Ended || op.Patient || op.Control || op.Command != nil {
			continue
		}
		chance := uint64(10)
		if term > batch[i].Term {
			chance = 400
		}
		if loop.Mix(m.W.Options.Seed, op.Value)%1000 >= chance { // not drawn, so that nothing else draws otherwise
			continue
		}
		m.W.Tell("%v is being executed, and its caller gives up", op)
		at, err := m.Group.Abandon(op.Proposal)
		client.ClientsOf(m.W).EndWrite(op, at, err)
		m.W.ReachIf(record.GivenUpInside, term > batch[i].Term)
	}
}

// waitsFor returns the call that waits for a proposal, or nil.
func waitsFor(m *cluster.Member, p *host.Proposal) *client.Operation {
	if p == nil {
		return nil
	}
	waits := client.Calls.Of(m).Waits
	if k := slices.IndexFunc(waits, func(op *client.Operation) bool { return op.Proposal == p }); k >= 0 {
		return waits[k]
	}
	return nil
}
