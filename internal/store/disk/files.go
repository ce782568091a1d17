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

// pebbleFS returns the file system that Pebble gets. It is a stack of wrappers, each with one job. From the top:
//
//	pebblefmt.Open  adds its own, which pin the files of checkpoints and order the steps of a start
//	guard           stops the store at a failed write, and hides that from Pebble; buffers and throttles writes
//	checkingFS      verifies each read of a table or a blob file
//	timedFS         times each operation, for the member's health; not in a deterministic store
//	nativeTables    on the operating system's files, sends tables and blob files past the next two
//	diskfs          adapts a vfs.FS to Pebble's interface
//	stagefs         holds back the changes of Open until the first write: see dataDir.stage
//
// The order matters. timedFS is below guard, or the throttle's pauses would count as the disk's delay. It is below
// checkingFS, or the time for checksums would. guard is above nativeTables: a table bypasses the stage, so guard delays
// its creation until the stage is committed.
//
// For example, a flush calls Write with 4 KiB of a table. guard buffers that, and may pause. When its buffer is full,
// timedFS times one write to the operating system's file. If that fails, guard stops the store, and Write still
// succeeds.
func (s *store) pebbleFS() pebblevfs.FS {
	files := checkingFS{s.dataDir.timedFS(), s.reportUnlessStopped, &s.rewrite}
	return &guard{files, s.stopped, s.fail, s.awaitWriting, s.pace.throttle, &s.manifestSynced}
}

// baseFS returns the part of that stack below timedFS. The scrubber and checkpoints read through it.
func (f *dataDir) baseFS() pebblevfs.FS {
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
