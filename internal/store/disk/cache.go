package disk

import (
	"github.com/cockroachdb/pebble/v2"
)

// The block cache is sized by the tables, which hold the keys. Otherwise one list or snapshot would fill all of it with
// values, which the operating system already caches, as does kv.Store if clients read them.
const (
	cacheBytesMin = 8 << 20
	// tableExpansion is the allowed ratio of the tables' cached blocks to their size on disk.
	tableExpansion = 4
)

// resizeCache limits the block cache to what the open stores need. m is this store's metrics.
func (s *store) resizeCache(m *pebble.Metrics) {
	f := s.dataDir
	if f.Deterministic || f.SortDir != "" {
		return
	}
	// Pebble charges memtables to the cache. Without space for one more, each flush would evict all blocks.
	memtables := max((memtablesMax-1)*f.MemtableBytes, int64(m.MemTable.Size))
	s.cacheBytes.Store(cacheBytesMin + tableExpansion*m.Total().TablesSize + memtables)
	unused := f.pebbleCacheBytes()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, open := range f.open {
		unused -= open.cacheBytes.Load()
	}
	f.reserveCache(max(0, unused))
	s.valuesExceedCache.Store(int64(m.BlobFiles.ValueSize) > cacheBytesMin+f.MemtableBytes)
	s.hasFewValues.Store(int64(m.BlobFiles.ValueSize) < f.rawBytes)
}

// reserveCache keeps blocks out of a part of the cache: Pebble has no other way to resize it. The caller holds f.mu.
func (f *dataDir) reserveCache(bytes int64) {
	if f.releaseCache != nil {
		f.releaseCache()
	}
	f.releaseCache = f.cache.Reserve(int(bytes))
}
