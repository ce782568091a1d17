package fault

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
)

// harmUsurp makes it hard for a leader to learn that it leads no longer, while clients ask it and write to the
// others. By chance alone it hears of the next leader before a client can ask.
//
// The leader's clock goes as slow as it may, and the clocks of the others as fast. Then the leader hears of the
// others no more, or late.
func harmUsurp(w *cluster.World, m *cluster.Member) {
	if leader := w.Leader(); leader != nil {
		m = leader
	}
	if !m.Up {
		return
	}
	w.Report.Usurpations++
	w.Strikes(plan.FaultUsurp, m)
	w.Tell("n%d is made to hold on to its office", m.ID)
	slowAmongFast(w, m)
	timeout := w.Knobs.ElectionTimeout()
	long := 2 * timeout
	how := w.Rand.IntN(7)
	if w.Knobs.Leases.Odd > 0 && w.Chance(500) {
		how = loop.Pick(w.Rand, 0, 4, 4) // members that have promised less may vote at once
	}
	switch how {
	case 0: // it is cut off, and some or all of the others hear that its process has ended
		w.Network.LeaveAlone(m)
		part := loop.Pick(w.Rand, 0, 1000, 1000)
		for _, o := range w.Members {
			if o != m && w.Chance(part) {
				w.After(loop.Between(w.Rand, 0, timeout/8), func() { w.Network.Rumour(o, m.ID) })
			}
		}
	case 1: // its machine stands still, and goes on when others lead
		w.Network.LeaveAlone(m)
		delay := loop.Between(w.Rand, 0, loop.Pick[time.Duration](w.Rand, 1, 2)*timeout)
		pause(w, m, delay, 700)
		long += delay
	case 2: // the members that have promised it something die, and have forgotten all that is not on their disks
		w.Network.LeaveAlone(m)
		for _, o := range w.Members {
			if o != m && o.Up {
				o.Die(cluster.Death{})
				w.After(loop.Between(w.Rand, 0, 200*time.Millisecond), o.Restart)
			}
		}
	case 3: // responses come so late that the next leader is there before them
		late := loop.Between(w.Rand, 0, timeout)
		for _, o := range w.Members {
			Slow(w.Network.Link(o.ID, m.ID), late, w.Now+long)
		}
		later(m, loop.Between(w.Rand, 0, late), func() { mute(w.Network, m) })
	case 4:
		outlastOne(w, m)
		return
	default: // another member is asked to take over, and hears of that too late
		w.Network.Mend()
		handOverLate(w, m, false)
		return
	}
	mendAfter(w, long)
	askBoth(w, m, long)
}

// slowAmongFast makes a member's clock go as slow as it may, and the clocks of the others as fast.
func slowAmongFast(w *cluster.World, m *cluster.Member) {
	for _, o := range w.Members {
		switch {
		case !o.Up || o.Asleep:
		case o == m:
			o.SetRate(1000 - w.Knobs.Drift)
		default:
			o.SetRate(1000 + w.Knobs.Drift)
		}
	}
}

// outlastOne keeps one of the others from hearing a leader until its promise, to vote for nobody else, has ended.
// Then nobody hears the leader any more, and all are told that its process has ended. They vote, unless promises
// hold them back.
func outlastOne(w *cluster.World, m *cluster.Member) {
	var o *cluster.Member
	for _, i := range w.Rand.Perm(len(w.Members)) {
		if o = w.Members[i]; o != m && o.Up {
			break
		}
	}
	w.Network.Mend()
	cutBoth(w.Network, m.ID, o.ID, true)
	long := w.Knobs.ElectionTimeout()
	over := w.Knobs.Leases.Promise*1000/time.Duration(1000-w.Knobs.Drift) + loop.Between(w.Rand, 0, long)
	mendAfter(w, over+long)
	cuts := w.Network.Cuts
	later(m, over, func() {
		if w.Network.Cuts != cuts || m.Group.Status().Role != raft.Leader {
			return
		}
		w.Tell("n%d has not heard n%d for long, and the others are to hear it no more", o.ID, m.ID)
		w.Network.LeaveAlone(m)
		for _, other := range w.Members {
			if other != m {
				w.Network.Rumour(other, m.ID)
			}
		}
		askBoth(w, m, long/2)
	})
}
