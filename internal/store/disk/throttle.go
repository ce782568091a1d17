package disk

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/base/simdisk"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// throttle spreads Pebble's flushes and compactions over time. At full speed they run in bursts, on all members at
// once, and write latency doubles meanwhile. So while the store is being written to, they pause after each slice of
// work. They do not pause when they lag, or writes would soon stall: see pace.
//
// A slice is the time that a class of work has run since its last pause, and ends at a write to a file. The pause is a
// percentage of it. After a slice of 2 ms:
//
//	a flush that is ahead of the commits        6 ms    flushPause
//	a flush that is not                         none
//	a compaction, with up to 4 sublevels in L0  3 ms    compactionPause
//	with 8 sublevels                            1.5 ms
//	with 12 or more                             none
//	any work, 200 ms after the last commit      none    idleAfter
//
// Compactions also pause less while the files are much larger than the versions in them.
//
// The throttle only delays work, and no pause exceeds three times sliceMax. No result depends on it.
type throttle struct {
	now   func() time.Duration
	sleep func(time.Duration)

	until atomic.Int64 // pauses stop at this time, unless there is another commit
	// flushSurplus is the bytes that the current flush has written, minus flushRate percent of those committed since it
	// started. The flush is ahead of the commits while that is positive.
	flushSurplus      atomic.Int64
	compactionPercent atomic.Int64 // pause of a compaction, in percent of the slice's duration

	flushes, compactions workClass
}

// workClass is one kind of background work. Its goroutines pause together: otherwise one would run while another
// pauses.
type workClass struct {
	mu    sync.Mutex
	start time.Duration // of the current slice
}

const (
	// A slice lasts at least sliceMin. One that seems longer than sliceMax includes idle time.
	sliceMin, sliceMax = 500 * time.Microsecond, 10 * time.Millisecond
	// idleAfter is how long after the last write throttling stops.
	idleAfter = 200 * time.Millisecond

	// flushPause and compactionPause are the longest pauses, in percent of the preceding slice.
	flushPause, compactionPause = 300, 150
	// flushRate is how many bytes a flush must write per 100 that are committed meanwhile, before it may pause. So it
	// finishes when the next memtable is two thirds full. With time-based pauses alone it finishes too late on busy
	// CPUs.
	flushRate = 150

	// Compactions pause less above the low threshold, and not at all above the high one. The thresholds apply to the
	// number of L0 sublevels, and to the store's size on disk in percent of its versions' size. See also reclaimShare.
	sublevelsLow, sublevelsHigh = 4, 12
	sizeLow, sizeHigh           = 150, 190
)

// isThrottled reports whether flushes and compactions pause for foreground writes.
func (o *Options) isThrottled() bool { return !o.Deterministic && o.SortDir == "" && o.hasRealClock() }

// hasRealClock is false on simulated disks. In a testing/synctest bubble the clock stands still while a goroutine waits
// for a mutex, so a pause under one of Pebble's would never end.
func (o *Options) hasRealClock() bool {
	_, inMemory := o.FS.(*memfs.FS)
	return !inMemory && simdisk.Installed == nil
}

func newThrottle() *throttle {
	start := time.Now()
	return &throttle{now: func() time.Duration { return time.Since(start) }, sleep: time.Sleep}
}

// recordWrite records a write of the given size to the memtable.
func (r *throttle) recordWrite(bytes int64) {
	r.flushSurplus.Add(-bytes * flushRate / 100)
	r.until.Store(int64(r.now() + idleAfter))
}

// suspend disables pauses until the next write.
func (r *throttle) suspend() { r.until.Store(0) }

// adjust sets the compaction pause from the L0 sublevels, the store's size on disk, and the size of its versions.
func (r *throttle) adjust(sublevels, onDisk, versions int64) {
	size := 100 * onDisk / (max(versions, 0) + reclaimMin/2)
	r.compactionPercent.Store(min(rampDown(sublevels, sublevelsLow, sublevelsHigh), rampDown(size, sizeLow, sizeHigh)))
}

// rampDown falls linearly from compactionPause to zero as x rises from low to high.
func rampDown(x, low, high int64) int64 {
	return compactionPause * (high - min(max(x, low), high)) / (high - low)
}

// afterWrite is called after Pebble has written bytes to a file. Writes to the MANIFEST never pause: they hold a lock
// that flushes need.
func (r *throttle) afterWrite(category vfs.DiskWriteCategory, bytes int) {
	switch category {
	case pebblefmt.FlushCategory:
		if r.flushSurplus.Add(int64(bytes)) > 0 {
			r.pause(&r.flushes, flushPause)
		}
	case pebblefmt.CompactionCategory, pebblefmt.RewriteCategory:
		r.pauseCompaction()
	}
}

func (r *throttle) pauseCompaction() { r.pause(&r.compactions, r.compactionPercent.Load()) }

// pause sleeps if the current slice is complete.
func (r *throttle) pause(class *workClass, percent int64) {
	class.mu.Lock()
	defer class.mu.Unlock()
	now := r.now()
	slice := now - class.start
	if slice < sliceMin {
		return
	}
	if percent > 0 && now < time.Duration(r.until.Load()) {
		r.sleep(min(slice, sliceMax) * time.Duration(percent) / 100)
	}
	class.start = r.now()
}
