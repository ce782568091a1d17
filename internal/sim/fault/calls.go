package fault

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
)

// A fault exposes a bug only if a client gets a wrong response. This file makes the calls that could get one, at the
// moments when they could.

// probeStaleLeader reads from a leader that may be deposed, and writes to the other members, for a while.
func probeStaleLeader(w *cluster.World, m *cluster.Member, duration time.Duration) {
	c := client.ClientsOf(w)
	c.Extra(func() {
		for range 20 {
			w.After(loop.Between(w.Rand, 0, duration), func() {
				if a := c.DrawAsk(); m.Up && !c.Stopped {
					if w.Chance(500) {
						a = check.Ask{Level: plan.Lease}
					}
					c.Ask(m, a)
				}
			})
			w.After(loop.Between(w.Rand, 0, duration), func() {
				if o := c.Choose(); o != m && o.Up && !c.Stopped {
					c.Register(c.Write(-1, o, w.Rand.IntN(w.Knobs.Keys)))
				}
			})
		}
	})
}

// confirmFreshness sends linearizable reads to a member, which prove to it that its state is current.
func confirmFreshness(c *client.Clients, m *cluster.Member) {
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

// readOnResume sends bounded-staleness reads to a suspended member just as it resumes. Its clock does not show how long
// it was suspended, so it must not assume that its state is still fresh. Staleness is measured by a clock that kept
// running.
func readOnResume(c *client.Clients, m *cluster.Member) {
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

// GivesUp makes callers abandon their commands while these are being applied. The simulator steps a member's components
// one at a time, so otherwise a caller would only ever leave before or after the whole batch.
//
// Callers mostly leave when a later term has started. An entry of that term may then be in the same batch, and what it
// implies about unapplied commands does not hold for the commands in this batch.
func GivesUp(r *cluster.Register, batch []host.Entry) {
	m := r.M
	if m.Group == nil || !m.W.Chaos {
		return // the member is starting, or the fault phase is over
	}
	term := m.Group.Status().Term
	for i := range batch {
		op := operationOf(m, batch[i].Proposal)
		if op == nil || op.Ended || op.Patient || op.Control || op.Command != nil {
			continue
		}
		chance := uint64(10)
		if term > batch[i].Term {
			chance = 400
		}
		if loop.Mix(m.W.Options.Seed, op.Value)%1000 >= chance { // hashed, not drawn, so other draws are unaffected
			continue
		}
		m.W.Logf("%v is being executed, and its caller gives up", op)
		at, err := m.Group.Abandon(op.Proposal)
		client.ClientsOf(m.W).EndWrite(op, at, err)
		m.W.ReachIf(record.GivenUpInside, term > batch[i].Term)
	}
}

// operationOf returns the call that waits for a proposal, or nil.
func operationOf(m *cluster.Member, p *host.Proposal) *client.Operation {
	if p == nil {
		return nil
	}
	waits := client.Calls.Of(m).Waits
	if k := slices.IndexFunc(waits, func(op *client.Operation) bool { return op.Proposal == p }); k >= 0 {
		return waits[k]
	}
	return nil
}
