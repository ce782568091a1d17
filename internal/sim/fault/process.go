package fault

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// injectPowerLoss cuts a member's power. Everything that it acknowledged must survive, and a write in flight must
// survive entirely or not at all. With FaultTear, sectors are torn too: some of the changed bytes keep their old
// content, which is zeros or the frames of a recycled segment.
func injectPowerLoss(w *cluster.World, m *cluster.Member) {
	keep := loop.Pick(w.Rand, 0, 0, 0.5, w.Rand.Float64(), 1)
	kill(w, m, cluster.Death{Power: true, Keep: keep})
}

func injectKill(w *cluster.World, m *cluster.Member) { kill(w, m, cluster.Death{}) }

// kill kills a process soon: between two steps, or in the middle of one.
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

// arm makes one of a member's next disk operations fail, or kill the process.
func arm(m *cluster.Member, s cluster.Strike) {
	m.Strike = &s
	disarm(m)
}

// disarm cancels a member's Strike after ten seconds, if it has not triggered by then.
func disarm(m *cluster.Member) {
	s := m.Strike
	m.W.After(10*time.Second, func() {
		if m.Strike == s {
			m.Strike = nil
		}
	})
}

// injectBlackout cuts the power of all members at once. The guarantees are those of injectPowerLoss.
func injectBlackout(w *cluster.World, _ *cluster.Member) {
	keep := loop.Pick(w.Rand, 0, 0, 0.5, 1)
	w.Strikes(plan.FaultBlackout, nil)
	for _, m := range w.Members {
		if m.Up {
			m.Die(cluster.Death{Power: true, Keep: keep})
		}
	}
}

// injectPause pauses a process, or suspends its host, for a while. Half of the time the member first receives reads, so
// that it is suspended while it knows that its state is fresh.
func injectPause(w *cluster.World, m *cluster.Member) {
	if !m.Up {
		return
	}
	w.Report.Pauses++
	w.Strikes(plan.FaultPause, m)
	timeout := w.Knobs.ElectionTimeout()
	delay := loop.Between(w.Rand, 0, loop.Pick(w.Rand, 500*time.Millisecond, timeout, 3*timeout))
	if w.Chance(500) {
		confirmFreshness(client.ClientsOf(w), m)
		later(m, loop.Between(w.Rand, 0, 4*w.Knobs.Latency), func() { pause(w, m, delay, 800) })
	} else {
		pause(w, m, delay, 400)
	}
	if w.Knobs.Faults.Has(plan.FaultPartition) && w.Chance(500) {
		// When the member resumes, it does not learn what it has missed.
		w.Network.LeaveAlone(m)
		mendAfter(w, delay+loop.Between(w.Rand, 0, timeout))
	}
}

// pause pauses a process. With probability suspends/1000 it suspends the host instead, which also stops the clock.
func pause(w *cluster.World, m *cluster.Member, delay time.Duration, suspends int) {
	m.Resume() // otherwise the clock could stay stopped while the process runs
	m.PausedUntil = w.Now + delay
	if w.Chance(suspends) {
		w.Report.Suspensions++
		m.Suspend(m.PausedUntil)
		client.ClientsOf(w).Rush(m)
		readOnResume(client.ClientsOf(w), m)
	}
	m.Logf("is paused until %v, suspended: %v", m.PausedUntil, m.IsSuspended)
}

// injectSlowMachine makes a member's state machine slow for a while.
func injectSlowMachine(w *cluster.World, m *cluster.Member) {
	w.Strikes(plan.FaultSlowMachine, m)
	m.SlowMachine = w.Now + loop.Between(w.Rand, 0, 40*time.Second)
	m.Logf("has a slow machine until %v", m.SlowMachine)
}
