package diskprobe

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLookupOnStalledDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Lookup[int]
		disk := make(chan int, 1)
		read := func() int { return <-disk }
		disk <- 1
		started := time.Now()
		for range 3 {
			if l.Get(read) != 1 || time.Since(started) > lookupWait {
				t.Errorf("no previous result after %v", time.Since(started))
			}
		}
		disk <- 2 // ends the only read in flight
		synctest.Wait()
		disk <- 3
		if l.Get(read) != 3 {
			t.Error("the result is stale after the stall")
		}
	})
}

func TestUnfinishedFsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		for first, want := range map[time.Duration]time.Duration{ms: probeWait - ms, 400 * ms: 0} {
			p := Fsync{started: time.Now(), done: make(chan struct{}), took: []time.Duration{first}}
			got := p.Latency(t.Context())
			if got.Unfinished != want || want == 0 && got.Mean != first {
				t.Errorf("after an fsync of %v: %+v", first, got)
			}
		}
	})
}
