package disk

import (
	"bytes"
	"fmt"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// countReads counts the reads of tables and of blob files from now on.
func countReads(fs *memfs.FS) (tables, blobs *atomic.Int64) {
	tables, blobs = new(atomic.Int64), new(atomic.Int64)
	fs.SetHook(func(op memfs.Op, name string) error {
		switch {
		case op != memfs.OpReadAt:
		case strings.HasSuffix(name, pebblefmt.BlobSuffix):
			blobs.Add(1)
		case pebblefmt.IsTable(name):
			tables.Add(1)
		}
		return nil
	})
	return tables, blobs
}

// TestTrimReadsOnlyItsHistory: with a cold cache, a trim reads no value, and no more in a larger store.
func TestTrimReadsOnlyItsHistory(t *testing.T) {
	const updates, versionsPerRead = 1000, 50
	for _, keys := range []int{updates, 20 * updates} {
		fs := memfs.New()
		s := openWatchedStore(t, Options{Dir: "d", FS: fs, Deterministic: true})
		put := func(n int) (current int64) {
			applyCommands(t, s.Store, n, func(i int) kv.Command {
				key := fmt.Appendf(nil, "/pods/%05d", i*keys/n)
				return kv.Command{Put: &kv.PutRequest{Key: key, Value: make([]byte, blobValueBytesMin)}}
			})
			current, _ = s.Revision()
			return current
		}
		s.compact(put(keys))
		size, current := s.Size(), put(updates)
		s.restart()
		tables, blobs := countReads(fs)
		for more := true; more; {
			var err error
			more, err = s.disk.Trim(current, 100)
			noError(t, err)
		}
		if left := s.disk.State().Bytes - s.disk.Trimmed(); left > size {
			t.Errorf("%d keys: %d bytes are left, want %d", keys, left, size)
		}
		if n := tables.Load(); n == 0 || n > updates/versionsPerRead || blobs.Load() > 0 {
			t.Errorf("%d keys: %d reads of tables, %d of blob files", keys, n, blobs.Load())
		}
	}
}

// TestNothingWaitsForATrimsRead: in a large store, the compaction itself, writes, reads and events complete while the
// trim waits for the disk.
func TestNothingWaitsForATrimsRead(t *testing.T) {
	fs := memfs.New()
	s := openWatchedStore(t, Options{Dir: "d", FS: fs})
	s.put("/leases/", 4000, 10)
	noError(t, s.Sync())
	state := s.disk.State()
	state.Bytes += 20 << 30
	noError(t, s.disk.Commit(&kv.DiskBatch{State: state}))
	s.restart()
	s.put("/leases/", 10, 10)
	s.compact(2000) // or the trim would start in the block that has the last keys
	trimmed := s.disk.Trimmed()

	blocked, released := make(chan struct{}), make(chan struct{})
	block, release := sync.OnceFunc(func() { close(blocked) }), sync.OnceFunc(func() { close(released) })
	defer release()
	fs.SetHook(func(op memfs.Op, _ string) error {
		if op == memfs.OpReadAt && bytes.Contains(debug.Stack(), []byte("(*store).Trim(")) {
			block()
			<-released
		}
		return nil
	})
	deadline := time.AfterFunc(30*time.Second, release)
	current, _ := s.Revision()
	s.apply(kv.Command{Compact: &kv.CompactRequest{Revision: current}})
	select {
	case <-blocked:
	case <-released:
		t.Fatal("the trim has not started, or Apply has waited for it")
	}
	if got := s.disk.State().Compacted; got != current {
		t.Errorf("the trim has started while the disk is compacted at %d, want %d", got, current)
	}
	s.put("/leases/", 100, 10)
	noError(t, s.Sync())
	list, err := s.Range(kv.RangeRequest{Key: []byte("/leases/"), RangeEnd: []byte("/leases0")})
	noError(t, err)
	if events := eventsIn(t, s.Store, "", "", current+1, current+100, 200); len(events) != 100 || list.Count != 10 {
		t.Errorf("%d events and %d keys, want 100 and 10", len(events), list.Count)
	}
	if !s.Trim() {
		t.Error("Trim reports that nothing remains")
	}
	if !deadline.Stop() {
		t.Error("an operation has waited for the trim")
	}
	release()
	for s.Trim() {
	}
	if s.disk.Trimmed() == trimmed {
		t.Error("nothing is trimmed")
	}
}
