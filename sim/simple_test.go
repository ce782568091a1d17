package sim

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// TestSimplest: a fully simplified run passes, and omitted features do not occur.
func TestSimplest(t *testing.T) {
	without, err := ParseDecisions("simple,loss.but.append,duplicate.but.append,delay.but.append,calls")
	if err != nil {
		t.Fatal(err)
	}
	for seed := uint64(1); seed <= 3; seed++ {
		r := runSeed(t, Options{
			Seed: seed, Members: 3, Faults: FaultLoss | FaultDuplicate | FaultDelay | FaultKill, Without: without,
		})
		if r.Tries > 0 || r.Snapshots > 0 || r.Reads > r.Members*int(plan.Levels) || len(r.History) == 0 {
			t.Errorf("seed %d has %d tries of sessions, %d snapshots, %d reads and a history of %d",
				seed, r.Tries, r.Snapshots, r.Reads, len(r.History))
		}
	}
}
