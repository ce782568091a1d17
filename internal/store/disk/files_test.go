package disk

import (
	"math"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func TestCachedFiles(t *testing.T) {
	for limit, want := range map[uint64]int{64: 32, 256: 32, 1024: 128, 65536: 8192, math.MaxUint64: 32768} {
		if got := cachedFiles(limit) + descriptorsUncached; got != want {
			t.Errorf("with a limit of %d a store takes %d descriptors, want %d", limit, got, want)
		}
	}
}

// TestFileCacheIsBounded: reading many files leaves only a bounded number open.
func TestFileCacheIsBounded(t *testing.T) {
	f, err := openDataDir(Options{
		Dir: "d", FS: memfs.New(), MemtableBytes: 256 << 10, Deterministic: true, blockKeys: blockKeys,
	})
	if err != nil {
		t.Fatal(err)
	}
	f.cachedFiles = 4
	s, err := f.openCurrent()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	state := s.State()
	for range flushesPerCompaction - 1 {
		s.Commit(put(&state, make([]byte, 200))) // Sync returns its error
		if err := s.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	r, err := s.Read()
	if err != nil {
		t.Fatal(err)
	}
	err = r.Scan("", "", state.Current, true, func([]byte, *kv.Stored) bool { return true })
	r.Close()
	for end := time.Now().Add(20 * time.Second); ; time.Sleep(time.Millisecond) { // files are closed in the background
		m := s.db.Metrics().FileCache
		if err == nil && m.Misses > 4 && m.TableCount+m.BlobFileCount <= 4 {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("%v: %+v", err, m)
		}
	}
}
