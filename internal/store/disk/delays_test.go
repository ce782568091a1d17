package disk

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestDelays: an operation counts while it is unfinished and once more afterwards, also on the disk's successor.
func TestDelays(t *testing.T) {
	for _, c := range []struct {
		op            memfs.Op
		deterministic bool
		read, write   time.Duration
	}{
		{op: memfs.OpCreate, write: time.Second},
		{op: memfs.OpWriteAt, write: time.Second},
		{op: memfs.OpSync, write: time.Second},
		{op: memfs.OpOpen, read: time.Second},
		{op: memfs.OpReadAt, read: time.Second},
		{op: memfs.OpSync, deterministic: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			fs := memfs.New()
			first, err := Open(Options{FS: fs, Dir: "d", MemtableBytes: 256 << 10, Deterministic: c.deterministic})
			if err != nil {
				t.Fatal(err)
			}
			timer := first.Health()
			d, err := first.Successor()
			if err != nil || errors.Join(d.Succeed(), first.Close()) != nil {
				t.Fatal("failed to replace the disk", err)
			}
			defer d.Close()
			var stalled atomic.Bool
			fs.SetHook(func(op memfs.Op, name string) error {
				if op == c.op && pebblefmt.IsTable(name) && !stalled.Swap(true) {
					time.Sleep(2 * time.Second)
				}
				return nil
			})
			expect := func(seconds time.Duration) {
				t.Helper()
				read, write := timer.Delays()
				if read != seconds*c.read || write != seconds*c.write {
					t.Errorf("%+v: the delays are %v and %v", c, read, write)
				}
			}
			done := make(chan error)
			go func() { done <- errors.Join(putSynced(d), d.(*store).readState()) }()
			time.Sleep(time.Second)
			expect(1)
			if err := <-done; err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute) // the stalled read may be one of Pebble's own
			expect(2)
			expect(0)
			got := timer.Reads()
			isCounted := got.Count == 1 && got.Bytes > 0 && got.Took == 2*time.Second
			if isCounted != (c.op == memfs.OpReadAt) || timer.Reads() != (health.Reads{}) {
				t.Errorf("%+v: the reads are %+v", c, got)
			}
		})
	}
}

// TestDelaysBeyondSlots: newer operations hide no older one, however many they are.
func TestDelaysBeyondSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timer := &newDelays().reads
		const n = 2 * len(timer.running)
		for range n {
			defer timer.start().end()
			time.Sleep(time.Second)
		}
		if got := timer.take(); got != time.Duration(n)*time.Second {
			t.Errorf("the delay is %v after %d s", got, n)
		}
	})
}

// TestEveryFsyncIsTimed covers those that bypass Pebble: of the first write after Open, and of a restore.
func TestEveryFsyncIsTimed(t *testing.T) {
	fs := memfs.New()
	first, err := Open(Options{FS: fs, Dir: "d", MemtableBytes: 256 << 10})
	if err != nil {
		t.Fatal(err)
	}
	running := &first.(*store).dataDir.delays.writes.running
	fs.SetHook(func(op memfs.Op, name string) error {
		for i := range running {
			if running[i].Load() != 0 {
				return nil
			}
		}
		if op == memfs.OpSync || op == memfs.OpSyncDir {
			t.Errorf("%v of %s is not timed", op, name)
		}
		return nil
	})
	d, err := first.Successor()
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(d.Succeed(), first.Close(), d.Close()); err != nil {
		t.Fatal(err)
	}
}
