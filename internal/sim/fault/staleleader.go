package fault

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// injectStaleLeader keeps a leader from learning that it was deposed, while clients read from it and write to the
// others. With random faults alone, it would hear of its successor before a client could read.
//
// The leader's clock runs at the minimum rate, and the others at the maximum. Then messages to the leader are dropped
// or delayed.
func injectStaleLeader(w *cluster.World, m *cluster.Member) {
	if leader := w.Leader(); leader != nil {
		m = leader
	}
	if !m.Up {
		return
	}
	w.Report.Usurpations++
	w.Strikes(plan.FaultUsurp, m)
	w.Logf("n%d is made to hold on to its office", m.ID)
	slowAmongFast(w, m)
	timeout := w.Knobs.ElectionTimeout()
	duration := 2 * timeout
	how := w.Rand.IntN(7)
	if w.Knobs.Leases.Odd > 0 && w.Chance(500) {
		how = loop.Pick(w.Rand, 0, 4, 4) // members with shorter promises may vote immediately
	}
	switch how {
	case 0: // it is isolated, and may be reported to the others as unreachable
		w.Network.LeaveAlone(m)
		perMille := loop.Pick(w.Rand, 0, 1000, 1000)
		for _, o := range w.Members {
			if o != m && w.Chance(perMille) {
				w.After(loop.Between(w.Rand, 0, timeout/8), func() { w.Network.Rumour(o, m.ID) })
			}
		}
	case 1: // its host is suspended, and resumes when another member leads
		w.Network.LeaveAlone(m)
		delay := loop.Between(w.Rand, 0, loop.Pick[time.Duration](w.Rand, 1, 2)*timeout)
		pause(w, m, delay, 700)
		duration += delay
	case 2: // the members that gave it promises restart, and lose their volatile state
		w.Network.LeaveAlone(m)
		for _, o := range w.Members {
			if o != m && o.Up {
				o.Die(cluster.Death{})
				w.After(loop.Between(w.Rand, 0, 200*time.Millisecond), o.Restart)
			}
		}
	case 3: // responses arrive so late that a new leader is elected first
		late := loop.Between(w.Rand, 0, timeout)
		for _, o := range w.Members {
			Slow(w.Network.Link(o.ID, m.ID), late, w.Now+duration)
		}
		later(m, loop.Between(w.Rand, 0, late), func() { cutOutbound(w.Network, m) })
	case 4:
		expireOnePromise(w, m)
		return
	default: // it transfers leadership, and the TimeoutNow arrives too late
		w.Network.Heal()
		transferLate(w, m, false)
		return
	}
	mendAfter(w, duration)
	probeStaleLeader(w, m, duration)
}

// slowAmongFast sets a member's clock to the minimum rate, and all other clocks to the maximum.
func slowAmongFast(w *cluster.World, m *cluster.Member) {
	for _, o := range w.Members {
		switch {
		case !o.Up || o.IsSuspended:
		case o == m:
			o.SetRate(1000 - w.Knobs.Drift)
		default:
			o.SetRate(1000 + w.Knobs.Drift)
		}
	}
}

// expireOnePromise partitions one member from a leader until its promise not to vote has expired. Then it isolates the
// leader, and reports it to the others as unreachable. They vote unless their promises forbid it.
func expireOnePromise(w *cluster.World, m *cluster.Member) {
	var o *cluster.Member
	for _, i := range w.Rand.Perm(len(w.Members)) {
		if o = w.Members[i]; o != m && o.Up {
			break
		}
	}
	w.Network.Heal()
	cutBoth(w.Network, m.ID, o.ID, true)
	timeout := w.Knobs.ElectionTimeout()
	over := w.Knobs.Leases.Promise*1000/time.Duration(1000-w.Knobs.Drift) + loop.Between(w.Rand, 0, timeout)
	mendAfter(w, over+timeout)
	cuts := w.Network.Cuts
	later(m, over, func() {
		if w.Network.Cuts != cuts || m.Group.Status().Role != raft.Leader {
			return
		}
		w.Logf("n%d has not heard n%d for long, and the others are to hear it no more", o.ID, m.ID)
		w.Network.LeaveAlone(m)
		for _, other := range w.Members {
			if other != m {
				w.Network.Rumour(other, m.ID)
			}
		}
		probeStaleLeader(w, m, timeout/2)
	})
}
