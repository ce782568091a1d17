package disk

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// put is a batch with one change, a new key.
func put(state *kv.DiskState, value []byte) *kv.DiskBatch {
	state.Index++
	state.Current++
	state.Keys++
	now := kv.Stored{Version: kv.Version{
		Value: value, CreateRevision: state.Current, ModRevision: state.Current, Version: 1,
	}}
	return &kv.DiskBatch{
		Changes: []kv.DiskChange{{Key: fmt.Sprintf("key%08d", state.Current), Now: now}}, State: *state,
	}
}

// work uses a disk until something fails. It returns the last synced state, and the last committed one.
func work(fs *memfs.FS, deterministic bool) (synced, committed kv.DiskState, err error) {
	d, err := Open(Options{
		Dir: "d", FS: fs, CacheBytes: 1 << 20, MemtableBytes: 256 << 10, Deterministic: deterministic,
	})
	if err != nil {
		return synced, committed, err
	}
	alone := true
	defer func() {
		if err != nil && alone { // it accepts no more writes
			for name, again := range map[string]error{
				"Commit": d.Commit(put(&kv.DiskState{Current: 1000}, nil)), "Sync": d.Sync(),
			} {
				if again == nil {
					err = fmt.Errorf("%s succeeds after %w", name, err)
				}
			}
		}
		if e := d.Close(); err == nil {
			err = e
		}
	}()
	state := d.State()
	for range flushesPerCompaction + 1 {
		for range 5 {
			b := put(&state, make([]byte, 200))
			if err := d.Commit(b); err != nil {
				return synced, committed, err
			}
			committed = state
		}
		if err := d.Sync(); err != nil {
			return synced, committed, err
		}
		synced = state
		if _, err := d.Trim(state.Current, 3); err != nil {
			return synced, committed, err
		}
	}
	alone = false
	next, err := d.Successor()
	if err != nil {
		return synced, committed, err
	}
	defer next.Close()
	if err := next.Commit(put(&state, nil)); err != nil {
		return synced, committed, err
	}
	committed = state
	if err := next.Succeed(); err != nil {
		return synced, committed, err
	}
	synced = state
	return synced, committed, nil
}

// TestFaults: whichever operation fails, an error is returned promptly, and synced data survives a crash.
func TestFaults(t *testing.T) {
	long.Test(t)
	for _, final := range []bool{false, true} {
		for n := 1; ; n++ {
			fs := memfs.New()
			fault := &memfs.Fault{N: n, Err: syscall.EIO, Final: final}
			fs.SetHook(fault.Hook)
			synced, committed, err := work(fs, true)
			if !fault.Fired() {
				if err != nil || n < 100 {
					t.Fatalf("after %d operations: %v", n, err)
				}
				break
			}
			if err != nil && (!errors.Is(err, syscall.EIO) || strings.Contains(err.Error(), "succeeds after")) {
				t.Fatalf("operation %d failed: %v", n, err)
			}
			for _, probability := range []float64{0, 1} {
				left := fs.CrashClone(memfs.CrashConfig{Probability: probability})
				d, err := Open(Options{Dir: "d", FS: left, CacheBytes: 1 << 20, Deterministic: true})
				if err != nil {
					t.Fatalf("operation %d failed, and then Open: %v", n, err)
				}
				if is := d.State(); is.Index < synced.Index || is.Index > committed.Index {
					t.Fatalf("operation %d failed, and the state is %+v, between %+v and %+v", n, is, synced, committed)
				}
				if err := d.Close(); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}

// TestFullDisk: the error is returned promptly, even to a stalled Commit, and nothing is retried afterwards.
func TestFullDisk(t *testing.T) {
	goroutines := runtime.NumGoroutine()
	for _, sync := range []bool{false, true} {
		fs := memfs.New()
		var writes atomic.Int64
		fs.SetHook(func(op memfs.Op, _ string) error {
			if op == memfs.OpCreate || op == memfs.OpWriteAt {
				writes.Add(1)
			}
			return nil
		})
		d, err := Open(Options{Dir: "d", FS: fs, CacheBytes: 1 << 20, MemtableBytes: 256 << 10})
		if err != nil {
			t.Fatal(err)
		}
		reader, err := d.Read()
		if err != nil {
			t.Fatal(err)
		}
		fs.SetCapacity(fs.Used() + 10_000)
		state := d.State()
		for err == nil {
			if err = d.Commit(put(&state, make([]byte, 2000))); err == nil && sync && state.Index%100 == 0 {
				err = d.Sync()
			}
		}
		if !errors.Is(err, syscall.ENOSPC) || state.Bytes > 10<<20 {
			t.Errorf("after %d commits: %v", state.Index, err)
		}
		before := writes.Load()
		time.Sleep(50 * time.Millisecond)
		if n := writes.Load() - before; n > 10 {
			t.Errorf("%d writes are tried after the disk was full", n)
		}
		if _, _, err := reader.Find("key00000002", 2, true); err != nil {
			t.Error(err) // a read in flight continues
		}
		if err := reader.Close(); err != nil {
			t.Error(err)
		}
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}
	for start := time.Now(); time.Since(start) < time.Minute; time.Sleep(time.Millisecond) {
		if runtime.NumGoroutine() <= goroutines {
			return
		}
	}
	buf := make([]byte, 1<<16)
	t.Errorf("goroutines are left:\n%s", buf[:runtime.Stack(buf, true)])
}
