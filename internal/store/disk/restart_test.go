package disk

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

func reopen(t *testing.T, fs *memfs.FS) kv.Disk {
	t.Helper()
	d, err := Open(Options{
		Dir: "d", FS: fs, CacheBytes: 1 << 20, MemtableBytes: 256 << 10, Deterministic: true,
		Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// putSynced commits a new key, and syncs it.
func putSynced(d kv.Disk) error {
	state := d.State()
	return errors.Join(d.Commit(put(&state, make([]byte, 200))), d.Sync())
}

func expectIndex(t *testing.T, fs *memfs.FS, least uint64) {
	t.Helper()
	d := reopen(t, fs)
	if index := d.State().Index; d.Close() != nil || index < least {
		t.Fatalf("after a power failure the store has entry %d, want %d", index, least)
	}
}

// TestPowerFailureInFirstWrite: each start switches to a new MANIFEST. The store opens whichever of the unsynced
// changes to its directory survive.
func TestPowerFailureInFirstWrite(t *testing.T) {
	t.Parallel()
	fs := memfs.New()
	d := reopen(t, fs)
	if err := errors.Join(putSynced(d), d.Close()); err != nil {
		t.Fatal(err)
	}
	d = reopen(t, fs)
	var mu sync.Mutex
	var crashes []*memfs.FS
	random := rand.New(rand.NewPCG(1, 1))
	fs.SetHook(func(op memfs.Op, _ string) error {
		mu.Lock()
		defer mu.Unlock()
		for i := 0; i < 24 && op == memfs.OpSyncDir; i++ {
			crashes = append(crashes, fs.CrashClone(memfs.CrashConfig{Probability: 0.5, Tear: 0.5, Rand: random}))
		}
		return nil
	})
	if err := errors.Join(putSynced(d), d.Close()); err != nil {
		t.Fatal(err)
	}
	for _, crashed := range crashes {
		expectIndex(t, crashed, 1)
	}
}

// TestSyncAfterFailedFsync: a failed fsync leaves the MANIFEST's last record in the page cache only, and a later fsync
// does not write it. The next start reads it, so Sync must make it durable before the log is compacted.
func TestSyncAfterFailedFsync(t *testing.T) {
	t.Parallel()
	fs := memfs.New()
	d := reopen(t, fs)
	if err := putSynced(d); err != nil {
		t.Fatal(err)
	}
	fs.SetHook(func(op memfs.Op, name string) error {
		if op == memfs.OpSync && strings.Contains(name, "MANIFEST") {
			return syscall.EIO
		}
		return nil
	})
	if err := errors.Join(putSynced(d), d.Close()); !errors.Is(err, syscall.EIO) {
		t.Fatal(err)
	}
	fs = fs.KillClone()
	d = reopen(t, fs)
	defer d.Close()
	if err := d.Sync(); err != nil || d.State().Index != 2 {
		t.Fatal(d.State(), err)
	}
	expectIndex(t, fs.CrashClone(memfs.CrashConfig{}), 2)
}
