package sim

import (
	"math"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// diskErrorChances is the probability, per thousand calls, that a disk error is armed. Most calls of Apply return
// before they reach the failing operation.
var diskErrorChances = map[string]int{"Apply": 20, "Sync": 100, "Restore": 300}

// withDiskError calls f, which calls the state machine, and may fail the state machine's disk from a random operation
// onward. If so, the member crashes when f returns. The disk is then as after a crash at that operation, but the state
// machine is held to whatever it has acknowledged since.
func (v *visitor[C, R]) withDiskError(what string, f func() error) error {
	w := v.w
	if !v.mayHaveDiskError() {
		return f()
	}
	n := 0
	v.diskCalls++
	w.With(w.Stream(plan.OfEmbeddedErrors, uint64(v.m.ID), v.diskCalls), func() {
		if w.Chance(diskErrorChances[what]) {
			n = 1 + w.Rand.IntN(loop.Pick(w.Rand, 3, 20, 100))
		}
	})
	if n == 0 {
		return f()
	}
	v.disk.failed = v.disk.FailAt(n)
	defer func() { v.disk.failed = nil }()
	err := f()
	if !v.disk.hasFailed() || w.Failure != nil {
		v.disk.FailAt(math.MaxInt)
		return err
	}
	w.Report.DiskErrorsOfMachines++
	v.m.Logf("its state machine's disk has failed at operation %d of %s", n, what)
	v.m.Die(cluster.Death{})
	panic(cluster.Died{})
}

func (d *embeddedDisk[C, R]) hasFailed() bool { return d != nil && d.failed != nil && d.failed() }

func (v *visitor[C, R]) mayHaveDiskError() bool {
	if !v.DiskErrors || v.m == nil || !v.m.Up || v.disk == nil || v.disk.FailAt == nil || !v.w.Chaos {
		return false
	}
	if requested := v.w.Options.Faults; requested != 0 {
		return requested.Has(FaultDiskError)
	}
	return v.w.Knobs.Drawn != FaultNone
}
