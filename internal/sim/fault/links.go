package fault

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// injectPartition splits the members into two sets: m and the others, or two random ones.
func injectPartition(w *cluster.World, m *cluster.Member) {
	side := map[raft.NodeID]bool{m.ID: true}
	w.Strikes(plan.FaultPartition, nil)
	if w.Chance(500) {
		for _, o := range w.Members {
			side[o.ID] = w.Chance(500)
		}
	}
	w.Network.CutBetween(side)
	mendLater(w)
	if w.Chance(500) {
		client.ClientsOf(w).PileUp(m)
	}
}

// injectCut cuts some of a member's links, each direction independently.
func injectCut(w *cluster.World, m *cluster.Member) {
	w.Strikes(plan.FaultCut, m)
	for _, o := range w.Members {
		if o != m && w.Chance(500) {
			w.Network.Link(m.ID, o.ID).Cut = w.Chance(500)
			w.Network.Link(o.ID, m.ID).Cut = w.Chance(500)
		}
	}
	mendLater(w)
}

// mendLater heals all links after a random delay.
func mendLater(w *cluster.World) {
	timeout := w.Knobs.ElectionTimeout()
	mendAfter(w, loop.Between(w.Rand, 0, loop.Pick(w.Rand, timeout/2, 2*timeout, 40*time.Second)))
}

// mendAfter heals all links after a delay, unless links are cut again in the meantime.
func mendAfter(w *cluster.World, delay time.Duration) {
	w.Logf("%v", w.Network)
	whileCut(w.Network)(delay, func() {
		w.Network.Heal()
		w.Logf("all links are mended")
	})
}

// whileCut records that links were cut. It returns a function that calls f after a delay, unless another fault cuts
// links in the meantime.
func whileCut(n *cluster.Network) (do func(delay time.Duration, f func())) {
	w := n.W
	w.Report.Partitions++
	n.Cuts++
	cuts := n.Cuts
	return func(delay time.Duration, f func()) {
		w.After(delay, func() {
			if w.Chaos && n.Cuts == cuts {
				f()
			}
		})
	}
}

// cutOutbound cuts all links from a member.
func cutOutbound(n *cluster.Network, m *cluster.Member) {
	for _, o := range n.W.Members {
		n.Link(m.ID, o.ID).Cut = o != m
	}
}

// cutInbound cuts all links to a member.
func cutInbound(n *cluster.Network, m *cluster.Member) {
	for _, o := range n.W.Members {
		n.Link(o.ID, m.ID).Cut = o != m
	}
}

// cutBoth cuts or heals both directions between two members.
func cutBoth(n *cluster.Network, a, b raft.NodeID, cut bool) {
	n.Link(a, b).Cut, n.Link(b, a).Cut = cut, cut
}

// injectSwizzle cuts the links of some members one by one, and heals them one by one in a different order.
func injectSwizzle(w *cluster.World, m *cluster.Member) {
	w.Strikes(plan.FaultSwizzle, nil)
	some := map[raft.NodeID]bool{m.ID: true}
	for _, o := range w.Members {
		some[o.ID] = some[o.ID] || w.Chance(300)
	}
	then, timeout := whileCut(w.Network), w.Knobs.ElectionTimeout()
	span := loop.Pick(w.Rand, timeout/4, timeout, 3*timeout)
	back := loop.Pick(w.Rand, span, 20*time.Second)
	w.Logf("the links of %v are cut within %v, and mended within %v", some, span, back)
	for _, a := range w.Members {
		for _, b := range w.Members[a.ID:] {
			if some[a.ID] || some[b.ID] {
				turn := func(cut bool) func() {
					return func() {
						cutBoth(w.Network, a.ID, b.ID, cut)
						w.Logf("the link between n%d and n%d is cut: %v", a.ID, b.ID, cut)
					}
				}
				then(loop.Between(w.Rand, 0, span), turn(true))
				then(loop.Between(w.Rand, span, span+back), turn(false))
			}
		}
	}
}

// injectFlap cuts and heals a member's links many times per election timeout: all its links or one, in one direction or
// both. Either end may see its connection break.
func injectFlap(w *cluster.World, m *cluster.Member) {
	w.Strikes(plan.FaultFlap, m)
	all, out, in := w.Chance(500), true, true
	if w.Chance(400) {
		out = w.Chance(500)
		in = !out
	}
	only, timeout := w.Members[w.Rand.IntN(len(w.Members))], w.Knobs.ElectionTimeout()
	end := w.Now + loop.Between(w.Rand, 0, loop.Pick(w.Rand, timeout, 5*timeout))
	every := timeout / time.Duration(loop.Pick(w.Rand, 5, 20, 100))
	then := whileCut(w.Network)
	m.Logf("has links that come and go until %v, every %v: all %v, out %v, in %v", end, every, all, out, in)
	var turn func(cut bool)
	turn = func(cut bool) {
		cut = cut && w.Now < end
		for _, o := range w.Members {
			if o == m || !all && o != only {
				continue
			}
			if out {
				flap(w.Network, m, o, cut)
			}
			if in {
				flap(w.Network, o, m, cut)
			}
		}
		if w.Now < end {
			then(loop.Between(w.Rand, 0, 2*every), func() { turn(!cut) })
		}
	}
	turn(true)
}

// flap cuts or heals one direction. When it cuts, the sender may see its connection break.
func flap(n *cluster.Network, from, to *cluster.Member, cut bool) {
	n.Link(from.ID, to.ID).Cut = cut
	if cut && n.W.Chance(300) {
		n.Rumour(from, to.ID) // this report is true
	}
}

// injectSlowLink temporarily adds up to an election timeout of latency to a member's links: all its links or one, in
// one direction or both.
func injectSlowLink(w *cluster.World, m *cluster.Member) {
	w.Strikes(plan.FaultSlowLink, m)
	out, in := true, true
	if w.Chance(500) {
		out = w.Chance(500)
		in = !out
	}
	all, only, timeout := w.Chance(500), w.Members[w.Rand.IntN(len(w.Members))], w.Knobs.ElectionTimeout()
	by := loop.Between(w.Rand, 0, loop.Pick(w.Rand, timeout/4, timeout))
	until := w.Now + loop.Between(w.Rand, 0, loop.Pick(w.Rand, 2*timeout, 40*time.Second))
	m.Logf("has links that take %v until %v: all %v, out %v, in %v", by, until, all, out, in)
	for _, o := range w.Members {
		if o != m && (all || o == only) {
			if out {
				Slow(w.Network.Link(m.ID, o.ID), by, until)
			}
			if in {
				Slow(w.Network.Link(o.ID, m.ID), by, until)
			}
		}
	}
}

// Slow adds the latency by to messages that are sent on a link before until.
func Slow(l *cluster.Link, by, until time.Duration) { l.SlowBy, l.SlowUntil = by, until }

// injectUnreachable reports to a member that a random peer is unreachable.
func injectUnreachable(w *cluster.World, m *cluster.Member) {
	if o := w.Members[w.Rand.IntN(len(w.Members))]; o != m {
		w.Network.Rumour(m, o.ID)
	}
}
