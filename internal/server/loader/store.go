package loader

import (
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/disk"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// StoreDir is the subdirectory of the data directory that holds the store.
const StoreDir = datadir.StoreDir

// configureStore sizes the store. It returns how much of the Go heap Pebble's cache and memtables may take.
func (c *Server) configureStore() (heapBytes int64) {
	memory := c.MemoryBytes
	if c.storeCache == 0 {
		c.storeCache = defaultStoreCache(memory)
	}
	UseDiskStore(&c.Settings, &c.Deps, c.storeCache, c.memtableBytes())
	return max(c.storeCache/2+memtables*c.memtableBytes()-c.OutsideBytes, 0)
}

// defaultStoreCache leaves most of a large memory to the page cache, which holds the same data compressed.
func defaultStoreCache(memory int64) int64 { return min(max(min(memory/8, 256<<20), memory/32), 4<<30) }

func (c *Server) memtableBytes() int64 {
	return max(min(c.MemoryBytes/64, memtableMax), memtableMin)
}

// OpenStoreAt opens a store with the server's settings in another directory.
func (c *Server) OpenStoreAt(dir string) (kv.Disk, error) {
	return disk.Open(disk.Options{
		Dir: dir, Logger: c.Logger, CacheBytes: c.StoreCacheBytes, MemtableBytes: c.memtableBytes(),
	})
}

// UseDiskStore sets Deps.OpenStore. cache and memtable are the sizes in bytes of the cache and of
// each memtable.
func UseDiskStore(s *settings.Settings, deps *settings.Deps, cache, memtable int64) {
	// The cache is split in half: cached keys give the fastest point reads, and cached blocks also serve ranges.
	s.StoreCacheBytes = max(cache/2, 1)
	options := disk.Options{
		Logger: deps.Logger, CacheBytes: max(cache/2, 1), MemtableBytes: memtable, UnsafeNoFsync: s.UnsafeNoFsync,
	}
	s.OutsideBytes = options.OutsideBytes()
	deps.OpenStore = func() (kv.Disk, error) {
		dir, err := datadir.MemberDir(vfs.OS(), s.Dir) // the files may have moved since the last start
		if err != nil {
			return nil, err
		}
		o := options
		o.Dir, o.EvidenceDir = filepath.Join(dir, StoreDir), filepath.Join(dir, datadir.EvidenceDir, StoreDir)
		return disk.Open(o)
	}
}

const (
	memtables = 4 // maximum number at a time
	// Smaller memtables are flushed more often, which increases write amplification.
	memtableMax = 32 << 20
	memtableMin = 1 << 20
)

// noteStore is all that --store does.
func (c *Server) noteStore(word string) {
	if word == "memory" {
		c.notes = append(c.notes, "--store memory has no effect: the keys are kept on disk, and the first start "+
			"converts a data directory of the memory store. Remove the setting. Unless --quota-backend-bytes is set, "+
			"only the disk limits the store once all members are upgraded")
	}
}
