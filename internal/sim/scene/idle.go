package scene

import (
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// skipsTicks reports whether idle members of this run skip ticks.
func skipsTicks(w *cluster.World) bool { return w.Knobs.HeartbeatTicks() > 1 && !quiesces(w) }

// demandIdleResume checks that a leader that is paused or suspended while it skips ticks serves no stale lease read
// when it resumes.
func demandIdleResume(w *cluster.World) {
	idle := func() bool { l := w.Leader(); return l != nil && l.SkipsTicks() }
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), idle)
	if w.Failure != nil || !idle() {
		return
	}
	old, committed := w.Leader(), check.CheckerOf(w).CommittedTo()
	old.PausedUntil = w.Now + 8*w.Knobs.ElectionTimeout()
	if w.Chance(500) {
		old.Suspend(old.PausedUntil)
	}
	old.Logf("is paused while idle, suspended: %v", old.IsSuspended)
	w.Network.LeaveAlone(old) // or it would learn of its successor before the read
	w.Run(old.PausedUntil, func() bool { return check.CheckerOf(w).CommittedTo() > committed })
	old.Resume()
	if old.Up {
		client.ClientsOf(w).Ask(old, check.Ask{Level: plan.Lease})
	}
	w.Run(w.Now+w.Knobs.Heartbeat(), nil)
	w.Network.Heal()
}
