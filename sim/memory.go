package sim

import (
	"fmt"
	"math/rand/v2"
	"path"
	"sync"
	"syscall"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/balsatest"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// Memory returns in-memory disks, for Machine.Disk and for balsatest.Durable. The function open opens the state machine
// on a disk, or creates a new one if the disk is empty.
//
// A crash keeps an arbitrary subset of the unsynced state: each 512-byte sector, file size and name, or part of a
// sector. The subset depends only on the disk's earlier operations, so failures are reproducible.
func Memory[C, R any](open func(disk vfs.FS) (balsa.StateMachine[C, R], error)) func() balsatest.Disk[C, R] {
	return func() balsatest.Disk[C, R] {
		d := &memory{fs: memfs.New()}
		d.fs.SetHook(d.hook)
		return balsatest.Disk[C, R]{
			Open:   func() (balsa.StateMachine[C, R], error) { return open(d.fs) },
			Crash:  d.crash,
			FailAt: d.failAt,
			Room:   d.setFreeSpace,
			Rot:    d.corrupt,
		}
	}
}

// memory is a disk that Memory returns.
type memory struct {
	fs *memfs.FS

	mu      sync.Mutex // Sync runs concurrently with Apply
	opsHash uint64     // hash of the operations so far
	fault   *memfs.Fault
	full    bool
}

// hook is called for every operation.
func (d *memory) hook(op memfs.Op, name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.opsHash = (d.opsHash ^ uint64(op) ^ uint64(len(name))<<8) * 0x100000001b3
	if d.fault != nil {
		if err := d.fault.Hook(op, name); err != nil {
			return err
		}
	}
	if d.full && (op == memfs.OpCreate || op == memfs.OpRename || op == memfs.OpSync || op == memfs.OpSyncDir) {
		return syscall.ENOSPC
	}
	return nil
}

func (d *memory) crash() {
	before := d.fs
	before.SetHook(func(memfs.Op, string) error { return memfs.ErrCrashed })
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fs = before.CrashClone(memfs.CrashConfig{Probability: 0.5, Tear: 0.2, Rand: rand.New(rand.NewPCG(d.opsHash, 0))})
	d.fault = nil
	d.fs.SetHook(d.hook)
}

func (d *memory) failAt(n int) func() bool {
	fault := &memfs.Fault{N: n, Err: memfs.ErrCrashed, Final: true}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fault = fault
	return fault.Fired
}

func (d *memory) setFreeSpace(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.full = bytes == 0
	if bytes < 0 {
		d.fs.SetCapacity(0)
	} else {
		d.fs.SetCapacity(max(1, d.fs.Used()+bytes))
	}
}

// corrupt flips bits in up to 300 consecutive bytes of a file.
func (d *memory) corrupt(r *rand.Rand) (what string) {
	synced := d.fs.CrashClone(memfs.CrashConfig{}) // only data that would survive a crash is corrupted
	names := filesIn(synced, ".")
	for range 8 {
		if len(names) == 0 {
			break
		}
		name := names[r.IntN(len(names))]
		size := int64(len(cluster.Contents(synced, name)))
		if size == 0 {
			continue
		}
		at, n := r.Int64N(size), []int64{1, 1, 1, 2, 300}[r.IntN(5)]
		n = min(n, size-at)
		if int64(len(cluster.Contents(d.fs.KillClone(), name))) < at+n {
			continue // the file has since been truncated or deleted
		}
		for i := range n {
			if err := d.fs.Flip(name, at+i, byte(1)<<r.IntN(8)); err != nil {
				return ""
			}
		}
		return fmt.Sprintf("%d of the %d bytes of %s, at %d", n, size, name, at)
	}
	return ""
}

// filesIn returns the files under a directory, recursively. fs is a copy without a hook.
func filesIn(fs *memfs.FS, dir string) (names []string) {
	children, err := fs.List(dir)
	if err != nil {
		return []string{dir} // it is a file
	}
	for _, name := range children {
		names = append(names, filesIn(fs, path.Join(dir, name))...)
	}
	return names
}
