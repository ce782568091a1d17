package disk

import (
	"context"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// pace keeps writes from outrunning the disk. Pebble would do that itself, but its writers wait for ever if the disk
// fails.
type pace struct {
	written   atomic.Int64  // bytes, since the memtables' size was last checked
	unflushed atomic.Int64  // bytes, since the last flush started
	ended     chan struct{} // has a token after the end of a flush or a compaction
	flushes   atomic.Int64  // in a deterministic store

	rests    *rests
	flushing atomic.Pointer[chan struct{}] // is closed at the end of the flush in progress; nil if there is none
}

// entryBytes is about what an entry takes in a memtable beside its key and value.
const entryBytes = 64

const (
	// sublevelsMax is how many files a read may have to look into that were flushed and not compacted yet.
	sublevelsMax = 100
	// sublevelsLeast is where Pebble is sure to compact. Writes that waited at fewer could wait for ever.
	sublevelsLeast = 8
	// flushesPerCompaction is how often a deterministic store is compacted.
	flushesPerCompaction = 8
)

func newPace() pace { return pace{ended: make(chan struct{}, 1), rests: newRests()} }

// flushBegins and flushEnds are called by Pebble, which has one flush at a time.
func (p *pace) flushBegins(pebble.FlushInfo) {
	ended := make(chan struct{})
	p.flushing.Store(&ended)
	p.unflushed.Store(0)
	p.rests.lead.Store(0)
}

func (p *pace) flushEnds(pebble.FlushInfo) {
	if ended := p.flushing.Swap(nil); ended != nil {
		close(*ended)
	}
	p.poke()
}

// awaitFlush waits for the flush in progress, if there is one. It comes before all that ends a memtable early:
// these would take the space that writes need while the flush rests.
func (s *store) awaitFlush() {
	if ended := s.pace.flushing.Load(); ended != nil {
		select {
		case <-*ended:
		case <-s.failed:
		}
	}
}

func (p *pace) poke() {
	select {
	case p.ended <- struct{}{}:
	default:
	}
}

// bytes is about what a batch takes in a memtable.
func (w *writer) bytes() int64 { return int64(w.b.Len()) + int64(w.b.Count())*entryBytes }

// makeRoom waits until there is memory for a batch, or the store has failed.
func (s *store) makeRoom(bytes int64) {
	o := &s.dataDir.Options
	if s.startWriting() != nil || s.pace.written.Add(bytes) < o.MemtableBytes/4 {
		return
	}
	s.pace.written.Store(0)
	if o.Deterministic {
		s.flush()
		return
	}
	for s.crowded() {
		s.pace.rests.hurry()
		select {
		case <-s.pace.ended:
		case <-s.failed:
			return
		}
	}
	s.pace.poke() // Commit and Trim may both have waited
}

// A store below smallStoreBytes flushes its memtable early, at one part in memtableDataShare of its size, but not below
// memtableLeast. In a larger store, the additional compactions would cost a tenth of the throughput.
const smallStoreBytes, memtableDataShare, memtableLeast = 128 << 20, 16, 4 << 20

// flushEarly starts a flush if a batch of so many bytes would make the memtable too large for the store's size.
func (s *store) flushEarly(bytes int64) {
	state := s.State()
	// A restore or an import reports the size with its last batch.
	if s.dataDir.Deterministic || s.dataDir.SortDir != "" || state.Current == 0 {
		return
	}
	size := state.Bytes - s.Trimmed()
	most := max(size/memtableDataShare, memtableLeast)
	if size >= smallStoreBytes || most >= s.dataDir.MemtableBytes {
		return
	}
	if s.pace.unflushed.Add(bytes) <= most || s.pace.flushing.Load() != nil {
		return
	}
	if _, err := s.db.AsyncFlush(); err != nil {
		s.fail(err)
	}
	s.pace.unflushed.Store(0)
}

// crowded reports whether writes have to wait. It also reports to rests how far the merges lag.
func (s *store) crowded() bool {
	m := s.db.Metrics()
	s.fitCache(m)
	s.pace.rests.fitMerges(int64(m.Levels[0].Sublevels), int64(m.DiskSpaceUsage()), s.State().Bytes-s.Trimmed())
	// A compaction has two descriptors for each sublevel, and holds them whatever the size of the file cache.
	sublevels := min(sublevelsMax, max(sublevelsLeast, s.dataDir.cachedFiles/3))
	return m.MemTable.Size >= uint64(memtablesMax*s.dataDir.MemtableBytes) || int(m.Levels[0].Sublevels) >= sublevels
}

// flush writes to files what is in memory. It returns when that is done, or the store has failed.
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
		s.tidy()
	}
}

// tidy does what Pebble would do in the background, at a time of its own.
func (s *store) tidy() {
	if s.pace.flushes.Add(1)%flushesPerCompaction == 0 {
		if err := s.db.Compact(context.Background(), []byte{0}, []byte{0xff, 0}, false); err != nil {
			s.fail(err)
			return
		}
	}
	s.db.TestOnlyWaitForCleaning()
}
