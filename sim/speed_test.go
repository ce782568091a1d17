package sim

import (
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/base/cputime"
	"github.com/balsa-raft/balsa/internal/sim/whole"
)

// BenchmarkRun measures simulated time per second of CPU time, with five members, the usual clients and all faults.
func BenchmarkRun(b *testing.B) {
	var simulated time.Duration
	start := cputime.Used()
	seed := uint64(0)
	b.ReportAllocs()
	for b.Loop() {
		seed++
		r, err := whole.Run(Options{Seed: seed, Members: 5, Faults: AllFaults})
		if err != nil {
			b.Fatal(err)
		}
		simulated += r.Time
	}
	b.ReportMetric(simulated.Seconds()/(cputime.Used()-start).Seconds(), "simulated-s/cpu-s")
}
