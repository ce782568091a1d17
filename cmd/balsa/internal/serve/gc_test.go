package serve

import (
	"testing"
	"time"
)

// TestGCPercent: a member keeps a lot of garbage only if collecting it earlier would cost too much CPU.
func TestGCPercent(t *testing.T) {
	const mib = 1 << 20
	for _, test := range []struct {
		name                          string
		allocated, live, cycleSeconds float64
		want                          int
	}{
		{"idle", 0, 10 * mib, 0.005, gcPercentMin},
		{"idle, with a small heap", 0, 4 * mib, 0.005, gcPercentDefault},
		{"busy", 25 * mib, 10 * mib, 0.005, gcPercentDefault},
		{"busy, with large values", 1000 * mib, 16 * mib, 0.005, 400},
		{"busy, with a large cache", 50 * mib, 190 * mib, 0.010, 50},
		{"busy, with the keys in memory", 50 * mib, 1000 * mib, 1, gcPercentDefault},
	} {
		var tuner gcTuner
		now := gcSample{cycles: 2, cpuSeconds: 2 * test.cycleSeconds, allocated: test.allocated, live: test.live}
		first := tuner.percent(now, time.Second)
		now.allocated *= 2
		if second := tuner.percent(now, time.Second); first != test.want || second != test.want {
			t.Errorf("%s: %d percent, and %d after a second without a collection, want %d",
				test.name, first, second, test.want)
		}
	}
}

// TestGCPercentWithoutCgo: Pebble's cache and memtables in the heap do not add to a busy member's garbage.
func TestGCPercentWithoutCgo(t *testing.T) {
	const own, store = 256 << 20, 256 << 20
	for _, inHeap := range []float64{0, store} {
		tuner := gcTuner{storeBytes: inHeap}
		now := gcSample{cycles: 1, cpuSeconds: 0.02, allocated: 200 << 20, live: own + inHeap}
		if garbage := float64(tuner.percent(now, time.Second)) / 100 * now.live; garbage != own {
			t.Errorf("with %.0f bytes of the store in the heap: %.0f bytes of garbage, want %d", inHeap, garbage, own)
		}
	}
}
