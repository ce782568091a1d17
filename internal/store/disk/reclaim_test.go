package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestReclaim: the space of deleted values is freed although nothing is written any more. That includes the values that
// were written before a restart.
func TestReclaim(t *testing.T) {
	long.Test(t)
	t.Run("running", func(t *testing.T) { testReclaim(t, false) })
	t.Run("restarted", func(t *testing.T) { testReclaim(t, true) })
}

func testReclaim(t *testing.T, restarts bool) {
	options := Options{Dir: t.TempDir(), MemtableBytes: 4 << 20}
	d, err := Open(options)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { d.Close() }()
	const keys, valueBytes = 96, 1 << 20
	random, state := rand.NewChaCha8([32]byte{}), kv.DiskState{Current: 1, Compacted: -1}
	commit := func(changes ...kv.DiskChange) {
		t.Helper()
		for i := range changes {
			state.Bytes += changes[i].Now.Bytes(len(changes[i].Key))
		}
		if err := d.Commit(&kv.DiskBatch{Changes: changes, State: state}); err != nil {
			t.Fatal(err)
		}
	}
	var deletes []kv.DiskChange
	for i := range keys {
		state.Current++
		state.Keys++
		now := kv.Stored{Version: kv.Version{
			Value: make([]byte, valueBytes), CreateRevision: state.Current, ModRevision: state.Current, Version: 1,
		}, Length: valueBytes}
		random.Read(now.Value)
		key := fmt.Sprintf("key%03d", i)
		commit(kv.DiskChange{Key: key, Now: now})
		now.Value = nil
		deletes = append(deletes, kv.DiskChange{Key: key, Before: now, Now: kv.Stored{Sub: int32(i)}})
	}
	if err := d.Sync(); err != nil {
		t.Fatal(err)
	}
	if restarts {
		d.Close()
		if d, err = Open(options); err != nil {
			t.Fatal(err)
		}
	}
	usage := func() int64 { return directoryBytes(options.Dir) }
	if usage() < keys*valueBytes {
		t.Fatalf("%d bytes are on disk", usage())
	}
	state.Current++
	for i := range deletes {
		deletes[i].Now.ModRevision = state.Current
	}
	state.Keys = 0
	commit(deletes...)
	for more := true; more; {
		if more, err = d.Trim(state.Current, 10); err != nil {
			t.Fatal(err)
		}
	}
	for end := time.Now().Add(20 * time.Second); usage() > keys*valueBytes/4; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d bytes are still on disk\n%s", usage(), d.(*store).db.Metrics())
		}
	}
}

// TestGarbageEndsPausesAfterRestart: compactions do not pause if most of the files' content is garbage, even if all of
// that was written before a restart.
func TestGarbageEndsPausesAfterRestart(t *testing.T) {
	options := Options{Dir: t.TempDir()}
	d, err := Open(options)
	if err != nil {
		t.Fatal(err)
	}
	const valueBytes = reclaimMin
	now := kv.Stored{Version: kv.Version{
		Value: make([]byte, valueBytes), CreateRevision: 2, ModRevision: 2, Version: 1,
	}, Length: valueBytes}
	rand.NewChaCha8([32]byte{}).Read(now.Value)
	state := kv.DiskState{Current: 2, Compacted: -1, Keys: 1} // without Bytes, the value counts as garbage
	err = d.Commit(&kv.DiskBatch{Changes: []kv.DiskChange{{Key: "key", Now: now}}, State: state})
	if err = errors.Join(err, d.Sync(), d.Close()); err != nil {
		t.Fatal(err)
	}
	if d, err = Open(options); err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	s := d.(*store)
	s.stalled()
	if percent := s.pace.throttle.compactionPercent.Load(); percent != 0 {
		t.Errorf("compactions pause for %d%% of their time", percent)
	}
}

// directoryBytes measures the files themselves, because Pebble's metrics are under test.
func directoryBytes(dir string) (bytes int64) {
	filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil {
			return nil // Pebble has just removed it
		}
		if info, err := entry.Info(); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}

// TestFullCompactionNeedsNewGarbage: files that stay too large do not cause a full compaction after every trim.
func TestFullCompactionNeedsNewGarbage(t *testing.T) {
	const live = 100 << 30
	var s store
	s.trimmedAtCompaction.Store(2 * live)
	fileBytes := func() int64 { return 3 * live }
	if s.shouldCompact(2*live+live/100, live, fileBytes) {
		t.Error("a full compaction starts for 1% of garbage")
	}
	if !s.shouldCompact(2*live+live/2, live, fileBytes) {
		t.Error("no full compaction starts for 50% of garbage")
	}
}

// TestFullCompactionReadsNoValues, even if adjacent keys have them in many files, as in any large store.
func TestFullCompactionReadsNoValues(t *testing.T) {
	long.Test(t)
	fs := memfs.New()
	d, err := Open(Options{Dir: "d", FS: fs, MemtableBytes: 256 << 10, Deterministic: true})
	noError(t, err)
	defer d.Close()
	s := d.(*store)
	load := &speed{t: t, d: d, state: d.State(), newest: make([]kv.Stored, 1), r: rand.New(rand.NewPCG(1, 2))}
	for range blobDepthMax + 1 {
		s.pace.written.Store(0) // or the store would compact by itself
		_, err := load.put([]int{0}, false)
		noError(t, err)
		noError(t, s.db.Flush())
	}
	_, blobs := countReads(fs)
	s.reclaiming.Store(true)
	noError(t, s.compactAll(0))
	if n := blobs.Load(); n > 0 {
		t.Errorf("%d reads of blob files", n)
	}
}

// TestValuesAreNotCopiedWithoutSpace: a Pebble compaction that copied them would fill the disk.
func TestValuesAreNotCopiedWithoutSpace(t *testing.T) {
	d, err := Open(Options{Dir: t.TempDir()})
	noError(t, err)
	defer d.Close()
	s := d.(*store)
	for live, wantCopies := range map[int64]bool{1: true, 2 * s.freeBytes(): false} {
		noError(t, d.Commit(&kv.DiskBatch{State: kv.DiskState{Current: 1, Compacted: -1, Bytes: live}}))
		s.reclaim()
		if depth := s.blobDepthAllowed(); (depth == blobDepthMax) != wantCopies {
			t.Errorf("with %d live bytes, the depth is %d", live, depth)
		}
	}
}
