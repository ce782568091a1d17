package disk

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// backlogged is a disk that works in the background, and to which keys are added one by one.
type backlogged struct {
	*store
	t     *testing.T
	state kv.DiskState
}

func openBacklogged(t *testing.T, fs *memfs.FS) *backlogged {
	t.Helper()
	d, err := Open(Options{Dir: "d", FS: fs, CacheBytes: 1 << 20, MemtableBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.Close() })
	return &backlogged{d.(*store), t, d.State()}
}

func (d *backlogged) put(valueBytes int) {
	d.t.Helper()
	if err := d.Commit(put(&d.state, make([]byte, valueBytes))); err != nil {
		d.t.Fatal(err)
	}
}

// hasAll checks that a reader finds the keys of all batches up to the state, and no gap among them.
func hasAll(d kv.Disk) error {
	state := d.State()
	r, err := d.Read()
	if err != nil {
		return err
	}
	defer r.Close()
	next := int64(2)
	if err := r.Scan("", "", math.MaxInt64, false, func(_ []byte, v *kv.Stored) bool {
		if v.ModRevision == next {
			next++
		}
		return v.ModRevision == next-1
	}); err != nil {
		return err
	}
	if n, err := r.Count("", "", state.Current); err != nil || next <= state.Current || n != state.Keys {
		return fmt.Errorf("revision %d of %d is missing; %d keys of %d: %v", next, state.Current, n, state.Keys, err)
	}
	return nil
}

// TestBacklogIsBounded: what waits, and what is being written, are both small. A read waits for them.
func TestBacklogIsBounded(t *testing.T) {
	for _, valueBytes := range []int{0, 10 << 10, 100 << 10} {
		d := openBacklogged(t, memfs.New())
		most, want := int64(0), min(2*backlogBatches, 3*d.backlog.bytesMax/int64(valueBytes+1))
		for range 3 * want {
			d.put(valueBytes)
			most = max(most, d.backlog.pending.Load())
		}
		if large := int64(valueBytes) > d.backlog.bytesMax; most > want || (most == 0) != large {
			t.Errorf("values of %d bytes: up to %d batches were not written, want up to %d", valueBytes, most, want)
		}
	}
}

// TestNoBacklogForReaders: where each batch is followed by a read, the reader does not do the writer's work.
func TestNoBacklogForReaders(t *testing.T) {
	d := openBacklogged(t, memfs.New())
	for range 3 {
		if err := hasAll(d); err != nil {
			t.Fatal(err)
		}
		if d.put(10); d.backlog.pending.Load() > 0 {
			t.Fatal("a batch waits for the next reader")
		}
	}
}

// TestReadersFindTheBacklog: a read that begins at any moment, also while batches are written in the background, sees
// all that was committed. Large batches do not pass those that wait.
func TestReadersFindTheBacklog(t *testing.T) {
	d, r := openBacklogged(t, memfs.New()), rand.New(rand.NewPCG(1, 1))
	var readers sync.WaitGroup
	defer readers.Wait()
	for range 40 {
		for range backlogBatches - 2 + r.IntN(5) {
			d.put(10)
		}
		if r.IntN(4) == 0 {
			d.put(int(d.backlog.bytesMax))
		}
		readers.Go(func() {
			if err := hasAll(d.store); err != nil {
				t.Error(err)
			}
		})
		if r.IntN(2) == 0 {
			readers.Wait() // the next round begins without a reader
		}
	}
}

// TestAllWaitForTheBacklog: while batches are being written in the background, nothing goes on without them. Close
// would take Pebble from under them.
func TestAllWaitForTheBacklog(t *testing.T) {
	for name, call := range map[string]func(d *store) error{
		"Read":  func(d *store) error { return closeRead(d.Read()) },
		"Notes": func(d *store) error { return d.Notes(func(string, []byte) error { return nil }) },
		"Trim":  func(d *store) error { _, err := d.Trim(2, 1); return err },
		"Sync":  (*store).Sync,
		"Close": (*store).Close,
	} {
		d, err := Open(Options{Dir: "d", FS: memfs.New(), CacheBytes: 1 << 20, MemtableBytes: 1 << 20})
		if err != nil {
			t.Fatal(err)
		}
		b := &backlogged{d.(*store), t, d.State()}
		b.counts.mu.RLock() // the write stops here
		for range backlogBatches {
			b.put(10)
		}
		for b.counts.mu.TryRLock() { // until it has
			b.counts.mu.RUnlock()
			runtime.Gosched()
		}
		done := make(chan error, 1)
		go func() { done <- call(b.store) }()
		select {
		case err := <-done:
			t.Fatalf("%s has not waited: %v", name, err)
		case <-time.After(20 * time.Millisecond):
		}
		b.counts.mu.RUnlock()
		if err = <-done; name != "Close" {
			err = errors.Join(err, hasAll(d), d.Close())
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func closeRead(r kv.DiskReader, err error) error {
	if err != nil {
		return err
	}
	return r.Close()
}

// TestCrashTakesTheNewestOfTheBacklog: what is left is all batches up to some, and all that were synced.
func TestCrashTakesTheNewestOfTheBacklog(t *testing.T) {
	fs, r := memfs.New(), rand.New(rand.NewPCG(1, 1))
	d, synced := openBacklogged(t, fs), int64(1)
	for range 20 {
		for range r.IntN(3 * backlogBatches) {
			d.put(r.IntN(2) * r.IntN(int(d.backlog.bytesMax/10)))
		}
		if r.IntN(3) == 0 {
			if err := d.Sync(); err != nil {
				t.Fatal(err)
			}
			synced = d.state.Current
		}
		crash := memfs.CrashConfig{Probability: r.Float64(), Rand: rand.New(rand.NewPCG(r.Uint64(), 0))}
		after := openBacklogged(t, fs.CrashClone(crash))
		if err := hasAll(after); err != nil || after.state.Current < synced {
			t.Fatalf("revision %d is left, and %d was synced: %v", after.state.Current, synced, err)
		}
	}
}
