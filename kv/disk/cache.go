package disk

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// The block cache grows with the tables, which hold the keys. Otherwise one list or snapshot would fill all of it with
// values, which the operating system caches too, and kv.Store if clients read them.
const (
	cacheBytesLeast = 8 << 20
	// tableExpansion is how much larger than their files the blocks of the tables may be.
	tableExpansion = 4
)

// fitCache limits the cache to what a store of this size needs.
func (f *folder) fitCache(m *pebble.Metrics) {
	if f.Deterministic || f.SortDir != "" {
		return
	}
	// Pebble takes memtables out of the cache. Without room for one more, each flush would evict all blocks.
	memtables := max((memtablesMax-1)*f.MemtableBytes, int64(m.MemTable.Size))
	needed := cacheBytesLeast + tableExpansion*m.Total().TablesSize + memtables
	f.unusedCache.set(f.cache, max(0, f.pebbleCacheBytes()-needed))
	f.valuesExceedCache.Store(int64(m.BlobFiles.ValueSize) > cacheBytesLeast+f.MemtableBytes)
}

// cacheReserve is a part of a cache that holds no blocks. Pebble has no other way to resize one.
type cacheReserve struct {
	mu      sync.Mutex
	release func()
}

func (r *cacheReserve) set(cache *pebble.Cache, bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.release != nil {
		r.release()
	}
	r.release = cache.Reserve(int(bytes))
}
