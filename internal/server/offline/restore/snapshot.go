package restore

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// Snapshot is a file in etcd's format, or the data directory of a stopped etcd or Balsa server.
type Snapshot struct {
	Path          string
	EtcdWAL       string // etcd's --wal-dir, if it had one
	SkipHashCheck bool   // accept a file without a checksum
	Progress      func(done, total int64)
	// OnRead, if set, gets the description of a source that backup.Read has accepted.
	OnRead func(backup.Info)
	// Fallback, if set, reads a source that backup.Read has rejected with cause. It returns a store on a disk in temp.
	Fallback func(cause error, temp string) (*kv.Store, error)

	skipHistory bool
}

// FromSnapshot creates the data directory config.Dir. If it rejects the snapshot, it leaves nothing behind.
// A *SourceError or a *TargetError says which of the two has caused a failure.
func FromSnapshot(ctx context.Context, config node.Config, s Snapshot, o Options) (Result, error) {
	s.skipHistory = !o.IsExactCopy
	return run(ctx, config, o, s.load)
}

// load is a source.
func (s Snapshot) load(w *workspace) (*kv.Store, error) {
	needsChecksum := !s.SkipHashCheck && isFileWithoutChecksum(s.Path)
	store, err := s.read(w)
	if err != nil {
		return nil, &SourceError{Err: err, NeedsChecksum: needsChecksum}
	}
	return store, nil
}

func isFileWithoutChecksum(path string) bool {
	info, err := os.Stat(path) // backup.Read reports the error
	return err == nil && !info.IsDir() && !etcddata.HasChecksum(info.Size())
}

func (s Snapshot) read(w *workspace) (*kv.Store, error) {
	inSource := false
	open := func(source string, _ int64) (kv.Disk, error) {
		if inSource = source != ""; inSource {
			return OpenCopy(w.options(scratchDir), source)
		}
		return w.openDisk()
	}
	store, info, err := backup.Read(s.Path, backup.Options{
		WAL: s.EtcdWAL, OpenDisk: open, SkipHash: true, SkipHistory: s.skipHistory, Progress: s.Progress,
	})
	if err != nil && s.Fallback != nil {
		return s.loadFallback(w, err)
	}
	if err != nil {
		return nil, err
	}
	if s.OnRead != nil {
		s.OnRead(info)
	}
	switch {
	case info.Kind == backup.EtcdFile && !info.Verified && !s.SkipHashCheck:
		return nil, errors.Join(ErrNoChecksum, store.Close())
	case !inSource:
		return store, nil
	}
	defer store.Close()
	return w.copy(store, s.Progress)
}

func (s Snapshot) loadFallback(w *workspace, cause error) (*kv.Store, error) {
	if err := w.clear(); err != nil { // the first attempt may have loaded a part of the source
		return nil, errors.Join(cause, err)
	}
	read, err := s.Fallback(cause, w.path(scratchDir))
	if err != nil {
		return nil, err
	}
	defer read.Close()
	return w.copy(read, s.Progress)
}

// copy loads a store whose files belong to the source.
func (w *workspace) copy(from *kv.Store, progress func(done, total int64)) (*kv.Store, error) {
	to, err := w.open()
	if err != nil {
		return nil, err
	}
	r := w.snapshot(from, progress)
	defer r.Close()
	if err := to.Restore(r); err != nil {
		return nil, errors.Join(err, to.Close())
	}
	return to, nil
}

// OpenCopy is disk.OpenCopy for the store in a data directory. It fails if that is missing.
func OpenCopy(o disk.Options, dataDir string) (kv.Disk, error) {
	store, err := datadir.StorePath(vfs.OS(), dataDir)
	if err == nil {
		_, err = os.Stat(store)
	}
	if err != nil {
		return nil, fmt.Errorf("the only copy of the keys is in %s, which cannot be read: %w: put that directory "+
			"back, or use a backup or another member's data directory", store, err)
	}
	return disk.OpenCopy(o, store)
}
