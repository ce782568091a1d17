package serve

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// By default Go lets garbage grow to the size of the live heap. Most of a member's heap is caches that are cheap to
// scan, and most members allocate little, so the tuner collects earlier as long as that costs almost no CPU. A small
// heap under a load of large values would be collected many times per second, so it may hold more garbage, up to a
// bound.
const (
	gcPercentMin, gcPercentDefault = 25, 100
	gcGarbageMax                   = 64 << 20 // beyond the default
	// Without gcGarbageMin, an idle member with a small heap would collect every few seconds.
	gcGarbageMin = 4 << 20
	// The fraction of one CPU that the collector may use before GOGC rises towards the default, and above it.
	gcCoreShareLow, gcCoreShareHigh = 0.005, 0.05
	// Without a collection for this long, the tuner measures again, and so a member that has become idle frees memory.
	gcTuneAfter = 2 * time.Second
)

// gcPercentAtStart moves the first collection from a heap of 4 MiB to one of 16 MiB.
const gcPercentAtStart = 400

// restoreGC runs once, or it could overwrite the tuner's choice.
var restoreGC = sync.OnceFunc(func() { debug.SetGCPercent(gcPercentDefault) })

// PostponeFirstGC lets a short command end without a garbage collection, unless GOGC is set. Package initialization
// alone nearly triggers one. Later collections are as by default.
func PostponeFirstGC() {
	if os.Getenv("GOGC") != "" {
		return
	}
	debug.SetGCPercent(gcPercentAtStart)
	afterNextGC(restoreGC)
}

// stopHeapProfile disables heap profiling, whose samples take megabytes. Without the Once, two servers in a process
// would race.
var stopHeapProfile = sync.OnceFunc(func() { runtime.MemProfileRate = 0 })

// gcSample holds the runtime's cumulative GC counters, and the size of the live heap.
type gcSample struct{ cycles, cpuSeconds, allocated, live float64 }

func readGC() gcSample {
	s := []metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/cpu/classes/gc/total:cpu-seconds"},
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"},
	}
	metrics.Read(s)
	return gcSample{
		cycles: float64(s[0].Value.Uint64()), cpuSeconds: s[1].Value.Float64(),
		allocated: float64(s[2].Value.Uint64()), live: float64(s[3].Value.Uint64()),
	}
}

// gcTuner chooses GOGC from the allocation rate and the cost of a collection.
type gcTuner struct {
	// storeBytes is the most that Pebble keeps in the heap, in a build without cgo. If it counted as live, a busy
	// member would keep that much more garbage than one built with cgo.
	storeBytes   float64
	last         gcSample
	cycleSeconds float64 // CPU time per cycle, in the most recent collections
}

func (t *gcTuner) percent(now gcSample, elapsed time.Duration) int {
	if cycles := now.cycles - t.last.cycles; cycles > 0 {
		t.cycleSeconds = (now.cpuSeconds - t.last.cpuSeconds) / cycles
	}
	// With this many bytes of garbage per cycle, the collector would use one full CPU.
	perCore := (now.allocated - t.last.allocated) / elapsed.Seconds() * t.cycleSeconds
	t.last = now
	garbage := max(min(perCore/gcCoreShareLow, now.live-t.storeBytes), min(perCore/gcCoreShareHigh, gcGarbageMax))
	garbage = max(garbage, min(now.live, gcGarbageMin))
	return max(int(100*garbage/max(now.live, 1))/gcPercentMin, 1) * gcPercentMin
}

// tuneGC adjusts the GC percentage until ctx is done, unless GOGC is set.
func tuneGC(ctx context.Context, storeBytes int64) {
	if os.Getenv("GOGC") != "" {
		return
	}
	restoreGC()
	defer debug.SetGCPercent(gcPercentDefault)
	t := gcTuner{storeBytes: float64(storeBytes)}
	collected, timer := make(chan struct{}, 1), time.NewTimer(gcTuneAfter)
	afterNextGC(func() { collected <- struct{}{} })
	for set, last := gcPercentDefault, time.Now(); ; last = time.Now() {
		select {
		case <-collected: // with the timer alone, a short burst of calls would end before GOGC rises
			afterNextGC(func() { collected <- struct{}{} })
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		if percent := t.percent(readGC(), time.Since(last)); percent != set { // each change stops the world
			set = percent
			debug.SetGCPercent(set)
		}
		timer.Reset(gcTuneAfter)
	}
}

// afterNextGC calls f once, soon after the next collection.
func afterNextGC(f func()) {
	garbage := new(*byte) // without a pointer, it could share its allocation with a live object
	runtime.AddCleanup(garbage, func(struct{}) { f() }, struct{}{})
}
