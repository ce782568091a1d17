package disk

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/storage/simdisk"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// rests spreads Pebble's work on files over the time that there is for it. At full speed it comes in bursts, on all
// members at once, and writes take twice as long meanwhile. So it rests between its pieces while the store is written
// to. It does not rest when it lags, or a write would soon have to wait for it.
type rests struct {
	now   func() time.Duration
	sleep func(time.Duration)

	until        atomic.Int64 // the time from which there are no rests, unless something is written
	lead         atomic.Int64 // bytes by which the flush is ahead of the writes
	mergePercent atomic.Int64 // of a piece's time

	flushes, merges pieces
}

// pieces is one kind of work. Those who do it rest together: else each would work while the other rests.
type pieces struct {
	mu    sync.Mutex
	began time.Duration // start of the current piece
}

const (
	// A piece takes at least pieceLeast. If it seems longer than pieceMax, there was no work for a while.
	pieceLeast, pieceMax = 500 * time.Microsecond, 10 * time.Millisecond
	// quietAfter is how long after the last write nobody is there to rest for.
	quietAfter = 200 * time.Millisecond

	// flushRest and mergeRest are the longest rests, in percent of the piece before.
	flushRest, mergeRest = 300, 150
	// flushLead is how many bytes a flush writes for a hundred that are committed meanwhile, before it rests. So it has
	// ended when the next memtable is two thirds full. Rests by time alone end too late on busy CPUs.
	flushLead = 150

	// Merges rest less from the first number on, and not at all from the second: files that a read looks into and that
	// were not merged yet, and the store's size on disk in percent of its versions'. See also reclaimShare.
	sublevelsCalm, sublevelsUrgent = 4, 12
	sizeCalm, sizeUrgent           = 150, 190
)

// isThrottled reports whether flushes and compactions pause for foreground writes.
func (o *Options) isThrottled() bool { return !o.Deterministic && o.SortDir == "" && o.hasRealClock() }

// hasRealClock is false on simulated disks. In a testing/synctest bubble the clock stands still while a goroutine waits
// for a mutex, so a pause under one of Pebble's would never end.
func (o *Options) hasRealClock() bool {
	_, inMemory := o.FS.(*memfs.FS)
	return !inMemory && simdisk.Installed == nil
}

func newRests() *rests {
	began := time.Now()
	return &rests{now: func() time.Duration { return time.Since(began) }, sleep: time.Sleep}
}

// wrote notes that so many bytes go into the memtable.
func (r *rests) wrote(bytes int64) {
	r.lead.Add(-bytes * flushLead / 100)
	r.until.Store(int64(r.now() + quietAfter))
}

// hurry ends all rests until the next write.
func (r *rests) hurry() { r.until.Store(0) }

// fitMerges sets the rests of merges. The store has so many bytes on disk, and its versions so many.
func (r *rests) fitMerges(sublevels, onDisk, versions int64) {
	size := 100 * onDisk / (max(versions, 0) + reclaimLeast/2)
	r.mergePercent.Store(min(falling(sublevels, sublevelsCalm, sublevelsUrgent), falling(size, sizeCalm, sizeUrgent)))
}

// falling falls from mergeRest to zero while x rises from low to high.
func falling(x, low, high int64) int64 {
	return mergeRest * (high - min(max(x, low), high)) / (high - low)
}

// after is called after so many bytes were written to a file of Pebble's. The manifest has no rests: it is written with
// a lock that flushes need.
func (r *rests) after(category vfs.DiskWriteCategory, bytes int) {
	switch category {
	case "pebble-memtable-flush":
		if r.lead.Add(int64(bytes)) > 0 {
			r.take(&r.flushes, flushRest)
		}
	case "pebble-compaction", "pebble-blob-file-rewrite":
		r.takeAsMerges()
	}
}

func (r *rests) takeAsMerges() { r.take(&r.merges, r.mergePercent.Load()) }

// take rests, if a piece is done.
func (r *rests) take(of *pieces, percent int64) {
	of.mu.Lock()
	defer of.mu.Unlock()
	now := r.now()
	piece := now - of.began
	if piece < pieceLeast {
		return
	}
	if percent > 0 && now < time.Duration(r.until.Load()) {
		r.sleep(min(piece, pieceMax) * time.Duration(percent) / 100)
	}
	of.began = r.now()
}
