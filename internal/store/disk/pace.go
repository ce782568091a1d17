package disk

import (
	"context"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
)

// pace applies backpressure, so that writes do not outrun the disk. Pebble has its own write stalls, but they block
// forever if the disk fails. So they are switched off, and every wait here also ends when the store fails.
//
// Writes fill memtables, flushes turn those into tables in L0, and compactions move these down. Overlapping tables in
// L0 form sublevels, and a read has to search each. pace bounds both queues: a write waits while the memtables take
// memtablesMax times their size, or while L0 has sublevelsMax sublevels, or fewer if file descriptors are scarce.
//
// Pebble's metrics are too expensive for each batch, so the check runs once per quarter of a memtable, and the bounds
// can be exceeded by that much and one batch. With the defaults, the batch that completes 8 MiB checks. If the
// memtables have 128 MiB, it suspends the throttle, and checks again whenever a flush or a compaction ends.
//
// pace delays writes for the sake of background work. throttle does the opposite.
type pace struct {
	written   atomic.Int64  // bytes of the batches since the last check
	unflushed atomic.Int64  // bytes of the batches since the last flush started; only a small store counts them
	progress  chan struct{} // signaled when a flush or a compaction finishes
	flushes   atomic.Int64  // counted only in a deterministic store: see runMaintenance

	throttle *throttle
	flushing atomic.Pointer[chan struct{}] // closed when the flush in progress finishes; nil if there is none
}

// entryBytes is the approximate overhead of an entry in a memtable.
const entryBytes = 64

const (
	// sublevelsMax is the number of L0 sublevels at which writes stall. It bounds read amplification.
	sublevelsMax = 100
	// sublevelsMin is the number of L0 sublevels at which Pebble is certain to compact. A stall at fewer might never
	// end.
	sublevelsMin = 8
	// flushesPerCompaction is how often a deterministic store is compacted.
	flushesPerCompaction = 8
)

func newPace() pace { return pace{progress: make(chan struct{}, 1), throttle: newThrottle()} }

// onFlushBegin and onFlushEnd are called by Pebble, which runs one flush at a time.
func (p *pace) onFlushBegin(pebble.FlushInfo) {
	done := make(chan struct{})
	p.flushing.Store(&done)
	p.unflushed.Store(0)
	p.throttle.flushSurplus.Store(0)
}

func (p *pace) onFlushEnd(pebble.FlushInfo) {
	if done := p.flushing.Swap(nil); done != nil {
		close(*done)
	}
	p.signal()
}

// awaitFlush waits for the flush in progress, if there is one. Call it before anything that rotates a memtable early:
// the extra memtables would use up the space that writes need while the flush is throttled.
func (s *store) awaitFlush() {
	if ended := s.pace.flushing.Load(); ended != nil {
		select {
		case <-*ended:
		case <-s.failed:
		}
	}
}

func (p *pace) signal() {
	select {
	case p.progress <- struct{}{}:
	default:
	}
}

// bytes estimates the size of the batch in a memtable.
func (w *writer) bytes() int64 { return int64(w.b.Len()) + int64(w.b.Count())*entryBytes }

// awaitCapacity waits until the memtables and L0 can take a batch, or the store has failed.
func (s *store) awaitCapacity(bytes int64) {
	o := &s.dataDir.Options
	if s.startWriting() != nil || s.pace.written.Add(bytes) < o.MemtableBytes/4 {
		return
	}
	s.pace.written.Store(0)
	if o.Deterministic {
		s.flush()
		return
	}
	for s.stalled() {
		s.pace.throttle.suspend()
		select {
		case <-s.pace.progress:
		case <-s.failed:
			return
		}
	}
	s.pace.signal() // Commit and Trim may both have waited
}

// A store smaller than smallStoreBytes flushes its memtable early, at 1/memtableDataShare of the store's size, but not
// below memtableMin. In a larger store, the additional compactions would cost a tenth of the throughput.
const smallStoreBytes, memtableDataShare, memtableMin = 128 << 20, 16, 4 << 20

// flushEarly starts a flush if a batch of the given size would make the memtable too large for the store's size.
func (s *store) flushEarly(bytes int64) {
	state := s.State()
	// A restore or an import reports the size with its last batch.
	if s.dataDir.Deterministic || s.dataDir.SortDir != "" || state.Current == 0 {
		return
	}
	size := state.Bytes - s.Trimmed()
	limit := max(size/memtableDataShare, memtableMin)
	if size >= smallStoreBytes || limit >= s.dataDir.MemtableBytes {
		return
	}
	if s.pace.unflushed.Add(bytes) <= limit || s.pace.flushing.Load() != nil {
		return
	}
	if _, err := s.db.AsyncFlush(); err != nil {
		s.fail(err)
	}
	s.pace.unflushed.Store(0)
}

// stalled reports whether writes have to wait. It also adjusts the throttle to the compaction backlog.
func (s *store) stalled() bool {
	m := s.db.Metrics()
	s.resizeCache(m)
	s.pace.throttle.adjust(int64(m.Levels[0].Sublevels), pebblefmt.FileBytes(m), s.State().Bytes-s.Trimmed())
	// A compaction has two descriptors for each sublevel, and holds them whatever the size of the file cache.
	sublevels := min(sublevelsMax, max(sublevelsMin, s.dataDir.cachedFiles/3))
	return m.MemTable.Size >= uint64(memtablesMax*s.dataDir.MemtableBytes) || int(m.Levels[0].Sublevels) >= sublevels
}

// flush flushes the memtables. It returns when that is done, or the store has failed.
func (s *store) flush() {
	s.awaitFlush()
	if s.stopped() != nil {
		return
	}
	flushed, err := s.db.AsyncFlush()
	if err != nil {
		s.fail(err)
		return
	}
	select {
	case <-flushed:
	case <-s.failed:
		return
	}
	if s.dataDir.Deterministic {
		s.runMaintenance()
	}
}

// runMaintenance does the compactions and file deletions that Pebble would otherwise run in the background.
func (s *store) runMaintenance() {
	if s.pace.flushes.Add(1)%flushesPerCompaction == 0 {
		if err := s.db.Compact(context.Background(), []byte{0}, []byte{0xff, 0}, false); err != nil {
			s.fail(err)
			return
		}
	}
	pebblefmt.AwaitDeletions(s.db)
}
