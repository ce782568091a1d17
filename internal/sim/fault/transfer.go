package fault

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Faults around a leadership transfer, in which the leader tells its target to campaign (raft.TimeoutNow). The worst
// time for that message to arrive is just after the leader has aborted the transfer and the target has followed it
// again. A random delay is rarely that precise.

// transferFault is a run's pending faults for TimeoutNow messages.
type transferFault struct {
	lateUntil   time.Duration // the next TimeoutNow sent before then is withheld
	lateExactly bool          // and arrives just when its sender aborts the transfer
	promptUntil time.Duration // a TimeoutNow sent before then is left alone

	onAbort func(*cluster.Member) // delivers the withheld message when a leader aborts; may be nil
}

var transferFaults = cluster.NewNote[transferFault]()

// transferLate starts a leadership transfer, and delays its TimeoutNow until the leader aborts the transfer: exactly
// then, or some time after.
func transferLate(w *cluster.World, m *cluster.Member, exactly bool) {
	cfg := m.Group.Status().Configuration
	for _, i := range w.Rand.Perm(len(w.Members)) {
		if o := w.Members[i]; o != m && o.Up && !o.Paused() && cfg.IsVoter(o.ID) {
			h := transferFaults.Of(w)
			h.lateUntil, h.lateExactly = w.Now+w.Knobs.ElectionTimeout(), exactly
			operator.Transfer(m, o.ID)
			return
		}
	}
}

// KeepsRequest may withhold a TimeoutNow.
func KeepsRequest(m *cluster.Member, to raft.NodeID, p cluster.Packet, msg raft.Message) (fate cluster.Fate) {
	w := m.W
	if _, ok := msg.(raft.TimeoutNow); ok && w.Now >= transferFaults.Of(w).promptUntil {
		w.Apart(func() {
			if withholdTimeoutNow(w, m, to, p.Bytes) {
				fate = cluster.IsGone
			}
		})
	}
	return fate
}

func withholdTimeoutNow(w *cluster.World, from *cluster.Member, to raft.NodeID, b []byte) bool {
	h := transferFaults.Of(w)
	if !w.Chaos || !w.Knobs.Faults.Has(plan.FaultUsurp) || !w.Chance(400) && w.Now >= h.lateUntil {
		return false
	}
	h.lateUntil = 0
	if h.lateExactly {
		h.lateExactly = false
		deliverOnAbort(w, from, to, b)
	} else {
		deliverLate(w, from, to, b)
	}
	return true
}

// transferTimeout returns how long a leader waits before it aborts a leadership transfer, at its current clock rate.
func transferTimeout(m *cluster.Member) time.Duration {
	return time.Duration(m.W.Knobs.Raft.ElectionTicks) * plan.Tick * 1000 / time.Duration(m.Rate)
}

// deliverLate delivers a TimeoutNow some time after its sender has aborted the transfer. The sender hears nothing of
// the election, and receives reads.
func deliverLate(w *cluster.World, from *cluster.Member, to raft.NodeID, b []byte) {
	n, c := w.Network, client.ClientsOf(w)
	delay := transferTimeout(from) + loop.Between(w.Rand, 0, transferTimeout(from)/2)
	if w.Chance(500) { // otherwise new entries would show that the target's log is too short
		c.KeepQuiet(w.Now + delay)
	}
	p := n.PacketOf(from, b)
	w.Logf("n%d is asked to stand for election, and hears of it %v later", to, delay)
	w.After(delay, func() {
		if !w.Chaos {
			return
		}
		n.Arrive(p, to)
		if m := w.Member(p.From); m.Up && m.Group.Status().Role == raft.Leader {
			cutInbound(n, m)
			timeout := w.Knobs.ElectionTimeout()
			mendAfter(w, loop.Between(w.Rand, 0, timeout))
			probeStaleLeader(w, m, timeout/4)
		}
	})
}

// deliverOnAbort delivers a TimeoutNow just after its sender has aborted the transfer.
func deliverOnAbort(w *cluster.World, from *cluster.Member, to raft.NodeID, b []byte) {
	n, p, incarnation := w.Network, w.Network.PacketOf(from, b), from.Incarnation
	w.Logf("n%d is asked to stand for election, and hears of it when n%d has given up", to, from.ID)
	transferFaults.Of(w).onAbort = func(m *cluster.Member) {
		if m != from || !m.Up || m.Incarnation != incarnation {
			return
		}
		w.Reach(record.StandsLate)
		client.ClientsOf(w).KeepQuiet(w.Now + 2*cluster.LatencyAttack)
		w.After(loop.Between(w.Rand, 0, cluster.LatencyAttack), func() {
			if w.Chaos {
				n.Arrive(p, to)
				cutInbound(n, m)
				n.QuickUntil = w.Now + attackDuration(w)
				mendAfter(w, attackDuration(w))
			}
		})
	}
}

// transferEnded delivers the withheld TimeoutNow, if any, when a leader aborts a leadership transfer.
func transferEnded(m *cluster.Member) {
	h := transferFaults.Of(m.W)
	if deliver := h.onAbort; deliver != nil && m.W.Chaos {
		h.onAbort = nil
		m.W.Apart(func() { deliver(m) })
	}
}

// Transfers sometimes cuts all links to a leader that has just sent a TimeoutNow.
func Transfers(m *cluster.Member, _ raft.NodeID, msg raft.Message) {
	w := m.W
	if _, ok := msg.(raft.TimeoutNow); !ok || w.Now < transferFaults.Of(w).promptUntil {
		return
	}
	w.Apart(func() {
		if !w.Chaos || !w.Knobs.Faults.Has(plan.FaultUsurp) || !w.Chance(500) {
			return
		}
		w.Report.Usurpations++
		w.Strikes(plan.FaultUsurp, m)
		w.Logf("n%d is to hear nothing of who follows it", m.ID)
		cutInbound(w.Network, m)
		timeout := w.Knobs.ElectionTimeout()
		mendAfter(w, loop.Between(w.Rand, 0, timeout))
		probeStaleLeader(w, m, timeout/4)
	})
}
