package fault

import (
	"time"

	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
)

// harmPower takes the power from a member. What it has acknowledged must be there afterwards; what was being
// written must be there as a whole, or not at all. With FaultTear sectors are torn, too: among the bytes that the
// write has changed, and beneath is what was there before, which is zeros, or frames of a segment that is used
// again.
func harmPower(w *cluster.World, m *cluster.Member) {
	keep := loop.Pick(w.Rand, 0, 0, 0.5, w.Rand.Float64(), 1)
	kill(w, m, cluster.Death{Power: true, Keep: keep})
}

func harmKill(w *cluster.World, m *cluster.Member) { kill(w, m, cluster.Death{}) }

// kill ends a process soon: between two steps, or in the middle of one.
func kill(w *cluster.World, m *cluster.Member, d cluster.Death) {
	if !m.Up {
		return
	}
	client.ClientsOf(w).Rush(m)
	if w.Chance(400) {
		later(m, loop.Between(w.Rand, 0, 3*w.Knobs.Latency), func() { m.Die(d) })
		return
	}
	arm(m, cluster.Strike{In: 1 + w.Rand.IntN(loop.Pick(w.Rand, 3, 20, 60)), Death: &d})
}

// arm lets one of the next operations of a member's disk fail, or end the process.
func arm(m *cluster.Member, s cluster.Strike) {
	m.Strike = &s
	disarm(m)
}

// disarm takes a member's strike back after ten seconds, if the member has not come to the operation until then.
func disarm(m *cluster.Member) {
	s := m.Strike
	m.W.After(10*time.Second, func() {
		if m.Strike == s {
			m.Strike = nil
		}
	})
}

// harmBlackout takes the power from all members at once. What must hold is what holds after harmPower.
func harmBlackout(w *cluster.World, _ *cluster.Member) {
	keep := loop.Pick(w.Rand, 0, 0, 0.5, 1)
	w.Strikes(plan.FaultBlackout, nil)
	for _, m := range w.Members {
		if m.Up {
			m.Die(cluster.Death{Power: true, Keep: keep})
		}
	}
}

// harmPause stops a process, or its machine, for a while. In half of the cases the member is asked for reads
// before, so that it knows, when it is suspended, that its state is fresh.
func harmPause(w *cluster.World, m *cluster.Member) {
	if !m.Up {
		return
	}
	w.Report.Pauses++
	w.Strikes(plan.FaultPause, m)
	timeout := w.Knobs.ElectionTimeout()
	delay := loop.Between(w.Rand, 0, loop.Pick(w.Rand, 500*time.Millisecond, timeout, 3*timeout))
	if w.Chance(500) {
		freshen(client.ClientsOf(w), m)
		later(m, loop.Between(w.Rand, 0, 4*w.Knobs.Latency), func() { pause(w, m, delay, 800) })
	} else {
		pause(w, m, delay, 400)
	}
	if w.Knobs.Faults.Has(plan.FaultPartition) && w.Chance(500) {
		// The member hears nothing of what it has missed when it goes on.
		w.Network.LeaveAlone(m)
		mendAfter(w, delay+loop.Between(w.Rand, 0, timeout))
	}
}

// pause stops a process; or, in so many of 1000 cases, its machine, and the clock with it.
func pause(w *cluster.World, m *cluster.Member, delay time.Duration, suspends int) {
	m.Resume() // or the clock could stand still while the process goes on
	m.PausedUntil = w.Now + delay
	if w.Chance(suspends) {
		w.Report.Suspensions++
		m.Suspend(m.PausedUntil)
		client.ClientsOf(w).Rush(m)
		askAtWaking(client.ClientsOf(w), m)
	}
	m.Tell("is paused until %v, suspended: %v", m.PausedUntil, m.Asleep)
}

// harmMachine makes a member's state machine slow for a while.
func harmMachine(w *cluster.World, m *cluster.Member) {
	w.Strikes(plan.FaultSlowMachine, m)
	m.SlowMachine = w.Now + loop.Between(w.Rand, 0, 40*time.Second)
	m.Tell("has a slow machine until %v", m.SlowMachine)
}
