package sim

import (
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/scene"
	"github.com/balsa-raft/balsa/internal/sim/whole"
)

// idleCluster returns three members that use leases, at a moment when all of them skip ticks. As in production, a
// heartbeat interval has ten ticks.
func idleCluster(t *testing.T, seed uint64) *cluster.World {
	t.Helper()
	w := whole.New(Options{Seed: seed, Members: 3, Faults: FaultNone}, plan.Attempt{}, nil)
	w.Knobs.Raft.ElectionTicks = 100
	w.Knobs.Leases.Promise, w.Knobs.Leases.Odd = 100*plan.Tick, 0
	scene.Heal(w)
	scene.DemandProgress(w)
	w.Run(w.Now+w.Knobs.ElectionTimeout(), nil)
	idle := func() bool { return w.Member(1).SkipsTicks() && w.Member(2).SkipsTicks() && w.Member(3).SkipsTicks() }
	w.Run(w.Now+w.Knobs.ElectionTimeout(), idle)
	if w.Failure != nil {
		t.Fatal(w.Failure)
	}
	if !idle() {
		t.Fatalf("seed %d: idle members do not skip ticks: %v", seed, w.Members)
	}
	return w
}

func TestIdleMembersSkipTicks(t *testing.T) {
	w := idleCluster(t, 1)
	for _, m := range check.Cluster(w) {
		ticks, steps := m.Ticks, m.StepsShard
		w.Run(w.Now+w.Knobs.ElectionTimeout(), nil)
		ticks, steps = m.Ticks-ticks, m.StepsShard-steps
		if steps >= ticks {
			t.Errorf("n%d was stepped %d times in %d idle ticks", m.ID, steps, ticks)
		}
	}
	if w.Failure != nil {
		t.Fatal(w.Failure)
	}
}

// TestIdleLeaderFails: followers that skip ticks replace a failed leader, which then serves no stale lease read. Random
// faults rarely hit an idle member, because clients keep the cluster busy.
func TestIdleLeaderFails(t *testing.T) {
	pause := func(m *cluster.Member) { m.PausedUntil = m.W.Now + time.Hour }
	for name, inject := range map[string]func(*cluster.Member){
		"crash": func(m *cluster.Member) { m.Die(cluster.Death{Power: true}) },
		"pause": pause,
		"suspend": func(m *cluster.Member) {
			pause(m)
			m.Suspend(m.PausedUntil)
		},
		"drift": func(m *cluster.Member) {
			for _, o := range check.Cluster(m.W) {
				o.SetRate(1000 + m.W.Knobs.Drift)
			}
			m.SetRate(1000 - m.W.Knobs.Drift)
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := uint64(1); seed <= 3; seed++ {
				replaceIdleLeader(t, idleCluster(t, seed), inject)
			}
		})
	}
}

func replaceIdleLeader(t *testing.T, w *cluster.World, inject func(*cluster.Member)) {
	t.Helper()
	old, committed := w.Leader(), check.CheckerOf(w).CommittedTo()
	w.Network.LeaveAlone(old)
	inject(old)
	replaced := func() bool { return check.CheckerOf(w).CommittedTo() > committed }
	w.Run(w.Now+4*w.Knobs.ElectionTimeout(), replaced)
	if !replaced() {
		t.Fatalf("seed %d: no new leader has committed an entry: %v, failure: %v", w.Seed, w.Members, w.Failure)
	}
	old.Resume()
	old.Restart()
	client.ClientsOf(w).Ask(old, check.Ask{Level: plan.Lease})
	w.Run(w.Now+w.Knobs.Heartbeat(), nil)
	w.Network.Heal()
	scene.DemandProgress(w)
	if w.Failure != nil {
		t.Fatal(w.Failure)
	}
}
