package disk

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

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
	const rounds = 40
	found := make(chan error, rounds)
	for range rounds {
		for range backlogBatches - 2 + r.IntN(5) {
			d.put(10)
		}
		if r.IntN(4) == 0 {
			d.put(int(d.backlog.bytesMax))
		}
		go func() { found <- hasAll(d.store) }()
		if r.IntN(2) == 0 {
			found <- <-found // the next round begins without a reader
		}
	}
	for range rounds {
		if err := <-found; err != nil {
			t.Error(err)
		}
	}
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
		after := openBacklogged(t, fs.CrashClone(memfs.CrashConfig{Probability: r.Float64(), Rand: r}))
		if err := hasAll(after); err != nil || after.state.Current < synced {
			t.Fatalf("revision %d is left, and %d was synced: %v", after.state.Current, synced, err)
		}
	}
}
