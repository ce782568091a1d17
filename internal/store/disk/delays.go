package disk

import (
	"sync/atomic"
	"time"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/health"
)

// Health implements kv.Disk.
func (s *store) Health() health.Store { return s.dataDir.delays }

// delays times the file operations of all stores in a data directory, so it outlives a restore.
type delays struct {
	reads, writes opTimer
	uncached      struct{ count, bytes, took atomic.Int64 }
	misses        missCounter
	wantsProbes   chan struct{} // wakes probeReads
}

func newDelays() *delays {
	epoch := time.Now().Add(-1) // a start time of zero marks a free slot
	return &delays{reads: opTimer{epoch: epoch}, writes: opTimer{epoch: epoch}, wantsProbes: make(chan struct{}, 1)}
}

// Delays implements health.Store.
func (d *delays) Delays() (read, write time.Duration) {
	read, write = d.reads.take(), d.writes.take()
	if read > health.OrdinaryDelay {
		d.ProbeReads()
	}
	return read, write
}

// Reads implements health.Store.
func (d *delays) Reads() health.Reads {
	u := &d.uncached
	return health.Reads{Count: u.count.Swap(0), Bytes: u.bytes.Swap(0), Took: time.Duration(u.took.Swap(0))}
}

// ProbeReads implements health.Store.
func (d *delays) ProbeReads() {
	select {
	case d.wantsProbes <- struct{}{}:
	default:
	}
}

func (d *delays) recordRead(took time.Duration, bytes int) {
	d.misses.record(took, bytes)
	if took >= health.DiskReadMin {
		d.uncached.count.Add(1)
		d.uncached.bytes.Add(int64(bytes))
		d.uncached.took.Add(int64(took))
	}
}

// opTimer finds the slowest of concurrent operations. It neither locks nor allocates.
type opTimer struct {
	epoch   time.Time
	slowest atomic.Int64 // of those that have finished since the last take
	// running has the start times of unfinished operations. One that finds no free slot is younger than all of these,
	// and counts once it has finished.
	running [64]atomic.Int64
}

type timedOp struct {
	timer   *opTimer
	slot    *atomic.Int64 // may be nil
	started int64
}

func (t *opTimer) now() int64 { return int64(time.Since(t.epoch)) }

func (t *opTimer) start() timedOp {
	now := t.now()
	for i := range t.running {
		slot := &t.running[i]
		if slot.Load() == 0 && slot.CompareAndSwap(0, now) {
			return timedOp{t, slot, now}
		}
	}
	return timedOp{t, nil, now}
}

func (o timedOp) end() { o.finish() }

func (o timedOp) finish() time.Duration {
	took, slowest := o.timer.now()-o.started, &o.timer.slowest
	for old := slowest.Load(); took > old && !slowest.CompareAndSwap(old, took); {
		old = slowest.Load()
	}
	if o.slot != nil {
		o.slot.Store(0)
	}
	return time.Duration(took)
}

func (t *opTimer) take() time.Duration {
	now, age := t.now(), int64(0)
	for i := range t.running {
		started := t.running[i].Load()
		if started != 0 {
			age = max(age, now-started)
		}
	}
	return time.Duration(max(age, t.slowest.Swap(0)))
}

// timedFS returns the file system for a running store. The scrubber and checkpoint transfers do not use it: their reads
// are large, and no request waits for them.
func (f *dataDir) timedFS() pebblevfs.FS {
	if f.Deterministic {
		return f.baseFS() // the wall clock must not reach a simulation
	}
	return timedFS{f.baseFS(), f.delays}
}

// timeWrite times writes that bypass Pebble. Otherwise their stall would be blamed on the applier.
func (f *dataDir) timeWrite() (end func()) {
	if f.Deterministic {
		return func() {}
	}
	return f.delays.writes.start().end
}

// timedFS times the file operations of Pebble. store.pebbleFS shows its position among the other wrappers.
type timedFS struct {
	pebblevfs.FS
	*delays
}

func (t timedFS) Unwrap() pebblevfs.FS { return t.FS }

func (t timedFS) wrap(f pebblevfs.File, err error) (pebblevfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &timedFile{f, t.delays}, nil
}

func (t timedFS) Open(name string, opts ...pebblevfs.OpenOption) (pebblevfs.File, error) {
	defer t.reads.start().end()
	return t.wrap(t.FS.Open(name, opts...))
}

func (t timedFS) OpenDir(name string) (pebblevfs.File, error) {
	defer t.reads.start().end()
	return t.wrap(t.FS.OpenDir(name))
}

func (t timedFS) Stat(name string) (pebblevfs.FileInfo, error) {
	defer t.reads.start().end()
	return t.FS.Stat(name)
}

func (t timedFS) Create(name string, category pebblevfs.DiskWriteCategory) (pebblevfs.File, error) {
	defer t.writes.start().end()
	return t.wrap(t.FS.Create(name, category))
}

func (t timedFS) Rename(from, to string) error {
	defer t.writes.start().end()
	return t.FS.Rename(from, to)
}

func (t timedFS) Remove(name string) error {
	defer t.writes.start().end()
	return t.FS.Remove(name)
}

type timedFile struct {
	pebblevfs.File
	*delays
}

func (f *timedFile) ReadAt(b []byte, offset int64) (int, error) {
	op := f.reads.start()
	if f.misses.areFrequent.Load() && f.Fd() != pebblevfs.InvalidFd {
		if took, ok := readBlocking(f.Fd(), b, offset); ok {
			op.end()
			f.recordRead(took, len(b))
			return len(b), nil
		}
	}
	n, err := f.File.ReadAt(b, offset) // it also reports why readBlocking has failed
	f.recordRead(op.finish(), len(b))
	return n, err
}

func (f *timedFile) Prefetch(offset, length int64) error {
	defer f.reads.start().end()
	return f.File.Prefetch(offset, length)
}

func (f *timedFile) Write(b []byte) (int, error) {
	defer f.writes.start().end()
	return f.File.Write(b)
}

func (f *timedFile) Preallocate(offset, length int64) error {
	defer f.writes.start().end()
	return f.File.Preallocate(offset, length)
}

func (f *timedFile) Sync() error {
	defer f.writes.start().end()
	return f.File.Sync()
}

func (f *timedFile) SyncData() error {
	defer f.writes.start().end()
	return f.File.SyncData()
}

func (f *timedFile) SyncTo(length int64) (full bool, err error) {
	defer f.writes.start().end()
	return f.File.SyncTo(length)
}

// Close writes back on a network file system.
func (f *timedFile) Close() error {
	defer f.writes.start().end()
	return f.File.Close()
}
