package disk

import (
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// OpenInMemory returns an empty disk whose files are in memory, for a small store that is not needed after Close. The
// files take about the size of the store, and up to twice that during a compaction.
func OpenInMemory() (kv.Disk, error) {
	return Open(Options{Dir: "store", FS: memfs.New(), CacheBytes: 8 << 20, MemtableBytes: 4 << 20})
}
