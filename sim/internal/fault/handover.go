package fault

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// Faults around a leadership transfer. A leader transfers leadership by asking its target to stand for election
// (raft.TimeoutNow). The worst moment for the target to hear of it is just after the leader has given up, and goes on:
// the target has followed it again meanwhile. By chance alone the request is rarely late by so much and no more.

// handover is what is to become of requests to stand for election, in a run.
type handover struct {
	lateUntil   time.Duration // the next request that is sent before is kept back
	lateExactly bool          // and arrives just when its sender has given up
	promptUntil time.Duration // a request that is sent before is left alone

	gaveUp func(*cluster.Member) // delivers what is kept back when a leader has given up; may be nil
}

var handovers = cluster.NewNote[handover]()

// handOverLate asks a leader to transfer leadership, and lets the target hear of it late: some time after the leader
// has given up, or exactly then.
func handOverLate(w *cluster.World, m *cluster.Member, exactly bool) {
	cfg := m.Group.Status().Configuration
	for _, i := range w.Rand.Perm(len(w.Members)) {
		if o := w.Members[i]; o != m && o.Up && !o.Paused() && cfg.IsVoter(o.ID) {
			h := handovers.Of(w)
			h.lateUntil, h.lateExactly = w.Now+w.Knobs.ElectionTimeout(), exactly
			operator.Transfer(m, o.ID)
			return
		}
	}
}

// KeepsRequest perhaps keeps back a request to stand for election.
func KeepsRequest(m *cluster.Member, to raft.NodeID, p cluster.Packet, msg raft.Message) (is cluster.Fate) {
	w := m.W
	if _, ok := msg.(raft.TimeoutNow); ok && w.Now >= handovers.Of(w).promptUntil {
		w.Apart(func() {
			if keepsRequest(w, m, to, p.Bytes) {
				is = cluster.IsGone
			}
		})
	}
	return is
}

func keepsRequest(w *cluster.World, from *cluster.Member, to raft.NodeID, b []byte) bool {
	h := handovers.Of(w)
	if !w.Chaos || !w.Knobs.Faults.Has(plan.FaultUsurp) || !w.Chance(400) && w.Now >= h.lateUntil {
		return false
	}
	h.lateUntil = 0
	if h.lateExactly {
		h.lateExactly = false
		deliverWhenGivenUp(w, from, to, b)
	} else {
		deliverLate(w, from, to, b)
	}
	return true
}

// patience is for how long a leader tries to transfer leadership before it gives up, by the clock that it has now.
func patience(m *cluster.Member) time.Duration {
	return time.Duration(m.W.Knobs.Raft.ElectionTicks) * plan.Tick * 1000 / time.Duration(m.Rate)
}

// deliverLate delivers a request to stand for election some time after its sender has given up. The sender hears
// nothing of the election, and is asked for reads.
func deliverLate(w *cluster.World, from *cluster.Member, to raft.NodeID, b []byte) {
	n, c := w.Network, client.ClientsOf(w)
	delay := patience(from) + loop.Between(w.Rand, 0, patience(from)/2)
	if w.Chance(500) { // otherwise new entries would show that the target's log is too short
		c.KeepQuiet(w.Now + delay)
	}
	p := n.PacketOf(from, b)
	w.Tell("n%d is asked to stand for election, and hears of it %v later", to, delay)
	w.After(delay, func() {
		if !w.Chaos {
			return
		}
		n.Arrive(p, to)
		if m := w.Member(p.From); m.Up && m.Group.Status().Role == raft.Leader {
			deafen(n, m)
			long := w.Knobs.ElectionTimeout()
			mendAfter(w, loop.Between(w.Rand, 0, long))
			askBoth(w, m, long/4)
		}
	})
}

// deliverWhenGivenUp delivers a request to stand for election just after its sender has given up.
func deliverWhenGivenUp(w *cluster.World, from *cluster.Member, to raft.NodeID, b []byte) {
	n, p, incarnation := w.Network, w.Network.PacketOf(from, b), from.Incarnation
	w.Tell("n%d is asked to stand for election, and hears of it when n%d has given up", to, from.ID)
	handovers.Of(w).gaveUp = func(m *cluster.Member) {
		if m != from || !m.Up || m.Incarnation != incarnation {
			return
		}
		w.Reach(record.StandsLate)
		client.ClientsOf(w).KeepQuiet(w.Now + 2*cluster.LatencyAttack)
		w.After(loop.Between(w.Rand, 0, cluster.LatencyAttack), func() {
			if w.Chaos {
				n.Arrive(p, to)
				deafen(n, m)
				n.QuickUntil = w.Now + attackLasts(w)
				mendAfter(w, attackLasts(w))
			}
		})
	}
}

// leaderGaveUp records that a leader has abandoned a leadership transfer.
func leaderGaveUp(m *cluster.Member) {
	h := handovers.Of(m.W)
	if deliver := h.gaveUp; deliver != nil && m.W.Chaos {
		h.gaveUp = nil
		m.W.Apart(func() { deliver(m) })
	}
}

// HandsOver records that a leader asks another member to stand for election. Sometimes the leader hears nothing
// more.
func HandsOver(m *cluster.Member, _ raft.NodeID, msg raft.Message) {
	w := m.W
	if _, ok := msg.(raft.TimeoutNow); !ok || w.Now < handovers.Of(w).promptUntil {
		return
	}
	w.Apart(func() {
		if !w.Chaos || !w.Knobs.Faults.Has(plan.FaultUsurp) || !w.Chance(500) {
			return
		}
		w.Report.Usurpations++
		w.Strikes(plan.FaultUsurp, m)
		w.Tell("n%d is to hear nothing of who follows it", m.ID)
		deafen(w.Network, m)
		long := w.Knobs.ElectionTimeout()
		mendAfter(w, loop.Between(w.Rand, 0, long))
		askBoth(w, m, long/4)
	})
}
