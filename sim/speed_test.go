package sim

import (
	"syscall"
	"testing"
	"time"
)

// BenchmarkRun measures simulated time per second of CPU time, with five members, the usual clients and all faults.
func BenchmarkRun(b *testing.B) {
	var simulated time.Duration
	start := cpuTime(b)
	seed := uint64(0)
	b.ReportAllocs()
	for b.Loop() {
		seed++
		r, err := Run(Options{Seed: seed, Members: 5, Faults: AllFaults})
		if err != nil {
			b.Fatal(err)
		}
		simulated += r.Time
	}
	b.ReportMetric(simulated.Seconds()/(cpuTime(b)-start).Seconds(), "simulated-s/cpu-s")
}

func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
