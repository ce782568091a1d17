package sim

import (
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/whole"
)

// TestSnapshotOptions plays seeds with each combination of snapshots by count, snapshots by time and compression.
func TestSnapshotOptions(t *testing.T) {
	long.Test(t)
	t.Parallel()
	restores := 0
	for seed := uint64(1); seed <= 21; seed++ {
		w := whole.New(Options{Seed: seed}, plan.Attempt{}, nil)
		o, set := &w.Knobs.Compaction, seed%7+1
		o.Compress = set&1 != 0
		if set&2 != 0 {
			o.Entries = 1 + seed%5*10
		}
		if set&4 != 0 {
			o.Interval = time.Duration(1+seed%3*20) * plan.Tick
		}
		r, _, err := whole.Play(w)
		if err != nil {
			t.Errorf("seed %d with %+v: %v", seed, *o, err)
		}
		if o.Compress {
			restores += r.Restores
		}
	}
	if restores == 0 {
		t.Error("no compressed snapshot was restored")
	}
}
