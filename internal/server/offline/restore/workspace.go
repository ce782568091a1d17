package restore

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/base/parallel"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// Subdirectories of the data directory.
const (
	storeDir   = datadir.StoreDir
	scratchDir = datadir.RestoreScratchDir
)

// These bound the memory of a restore.
const (
	keyCacheBytes   = 16 << 20
	blockCacheBytes = 16 << 20
	memtableBytes   = 16 << 20
)

// workspace opens the store that a restore builds.
type workspace struct {
	ctx context.Context
	dir string

	// What the source knows about the new cluster.
	origin      datadir.Origin
	cluster     uint64 // if its ID is not derived from the state
	previousIDs []uint64
}

func (w *workspace) path(name string) string { return filepath.Join(w.dir, name) }

func (w *workspace) clear() error {
	return errors.Join(osfile.RemoveAll(w.path(storeDir)), osfile.RemoveAll(w.path(scratchDir)))
}

func (w *workspace) options(name string) disk.Options {
	return disk.Options{
		Dir: w.path(name), SortDir: w.dir, CacheBytes: blockCacheBytes, MemtableBytes: memtableBytes,
		UnsafeNoFsync: true, // a restore that is interrupted starts over; see syncTree
	}
}

// syncTree makes a directory and everything in it durable. An fsync after each step would leave the disk and the CPU
// idle in turn.
func syncTree(fsys vfs.FS, dir string) error {
	var syncs []func() error
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if e.IsDir() {
			syncs = append(syncs, func() error { return fsys.SyncDir(path) })
		} else {
			syncs = append(syncs, func() error { return syncFile(fsys, path) })
		}
		return nil
	})
	if err != nil {
		return err
	}
	return parallel.Each(syncs, func(part []func() error) (err error) { // they can share the commits of a journal
		for _, sync := range part {
			err = cmp.Or(err, sync())
		}
		return err
	})
}

// syncOpenStore lets the disk write most of a store while that is read back, so that syncTree finds little to do. It
// skips what it cannot open, because the store deletes files. The error of a sync counts: no later one may repeat it.
func syncOpenStore(fsys vfs.FS, dir string) error {
	return filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		f, err := fsys.Open(path)
		if err != nil {
			return nil
		}
		return errors.Join(f.Sync(), f.Close())
	})
}

func syncFile(fsys vfs.FS, path string) error {
	f, err := fsys.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (w *workspace) openDisk() (kv.Disk, error) { return disk.Open(w.options(storeDir)) }

func (w *workspace) open() (*kv.Store, error) {
	d, err := w.openDisk()
	if err != nil {
		return nil, err
	}
	return openStore(d)
}

// reopen opens the store at the first entry of the new cluster's log. With the source's applied index, the server would
// reject the store as ahead of its log.
func (w *workspace) reopen() (*kv.Store, error) {
	o := w.options(storeDir)
	o.MemtableBytes = 1 << 20 // a scan would fill the memory of unused memtables with cached blocks
	d, err := disk.Open(o)
	if err != nil {
		return nil, err
	}
	state := d.State()
	state.Index, state.Term = 1, 1
	if err := d.Commit(&kv.DiskBatch{State: state}); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return openStore(d)
}

func openStore(d kv.Disk) (*kv.Store, error) {
	store, err := kv.Open(d, keyCacheBytes)
	if err != nil {
		return store, errors.Join(err, d.Close())
	}
	return store, nil
}
