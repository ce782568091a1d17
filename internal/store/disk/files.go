package disk

import (
	"runtime"

	"github.com/cockroachdb/pebble/v2"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/base/dirpin"
	"github.com/balsa-raft/balsa/internal/base/simdisk"
	"github.com/balsa-raft/balsa/internal/store/disk/diskfs"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/openfiles"
)

// pebbleFS returns the file system that Pebble uses for the directory.
func (f *dataDir) pebbleFS() pebblevfs.FS {
	switch {
	case f.Deterministic:
		return diskfs.NewSteady(f.stage)
	case f.FS != nil || simdisk.TakesTime:
		return diskfs.New(f.stage)
	case runtime.GOOS == "windows":
		// Pebble's own file system would not wait for a virus scanner, and its open files could not be moved.
		return nativeTables{diskfs.New(f.stage), diskfs.New(f.files), f.Dir}
	case f.UnsafeNoFsync:
		return nativeTables{diskfs.New(f.stage), unsyncedFS{pebblevfs.Default}, f.Dir}
	}
	return nativeTables{diskfs.New(f.stage), pebblevfs.Default, f.Dir}
}

// nativeTables opens tables through Pebble's own file system, which has readahead and range syncs. Tables are never
// staged: see guard.Create.
type nativeTables struct {
	pebblevfs.FS
	tables pebblevfs.FS
	dir    string
}

func (n nativeTables) fsFor(name string) pebblevfs.FS {
	if pebblefmt.IsTable(name) {
		return n.tables
	}
	return n.FS
}

func (n nativeTables) Create(name string, category pebblevfs.DiskWriteCategory) (pebblevfs.File, error) {
	if err := dirpin.Check(name); err != nil {
		return nil, err
	}
	return n.fsFor(name).Create(name, category)
}

func (n nativeTables) Open(name string, opts ...pebblevfs.OpenOption) (pebblevfs.File, error) {
	if err := dirpin.Check(name); err != nil {
		return nil, err
	}
	return n.fsFor(name).Open(name, opts...)
}

func (n nativeTables) Stat(name string) (pebblevfs.FileInfo, error) {
	if err := dirpin.Check(name); err != nil { // the size of another volume's file would be mistaken for corruption
		return nil, err
	}
	return n.fsFor(name).Stat(name)
}

// GetDiskUsage queries the parent directory of the stores, because a new store's own may still be staged.
func (n nativeTables) GetDiskUsage(string) (pebblevfs.DiskUsage, error) {
	return pebblevfs.Default.GetDiskUsage(n.dir)
}

// unsyncedFS creates files that are never fsynced, for Options.UnsafeNoFsync.
type unsyncedFS struct{ pebblevfs.FS }

func (u unsyncedFS) Create(name string, category pebblevfs.DiskWriteCategory) (pebblevfs.File, error) {
	f, err := u.FS.Create(name, category)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

type unsyncedFile struct{ pebblevfs.File }

func (unsyncedFile) Sync() error                       { return nil }
func (unsyncedFile) SyncData() error                   { return nil }
func (unsyncedFile) SyncTo(int64) (full bool, _ error) { return false, nil }

const (
	// descriptorsUncached is reserved for the lock, the MANIFEST, and the output files of a flush and the compactions.
	descriptorsUncached = 16
	// cachedFilesDeterministic keeps a simulation independent of the host's limit.
	cachedFilesDeterministic = 1000 - descriptorsUncached
)

// cachedFiles is how many tables stay open in a process with the given descriptor limit.
func cachedFiles(limit uint64) int { return openfiles.ForStore(limit) - descriptorsUncached }

// sharedFileCache returns the cache of all stores. With one each, a restore would need twice the descriptors.
func (f *dataDir) sharedFileCache() *pebble.FileCache {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fileCache == nil {
		f.fileCache = newFileCache(f.cachedFiles)
	}
	return f.fileCache
}

// newFileCache returns a cache of at most n open tables. Pebble's own would have at least 64, and round up per shard.
func newFileCache(n int) *pebble.FileCache {
	const shardMin = 16
	shards := max(1, min(runtime.GOMAXPROCS(0), n/shardMin))
	return pebble.NewFileCache(shards, n/shards*shards)
}
