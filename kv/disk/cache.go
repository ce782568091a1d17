package disk

import (
	"github.com/cockroachdb/pebble/v2"
)

// The block cache grows with the tables, which hold the keys. Otherwise one list or snapshot would fill all of it with
// values, which the operating system caches too, and kv.Store if clients read them.
const (
	cacheBytesLeast = 8 << 20
	// tableExpansion is how much larger than their files the blocks of the tables may be.
	tableExpansion = 4
)

// fitCache limits the cache to what the open stores need. It is given the metrics of this one.
func (s *store) fitCache(m *pebble.Metrics) {
	f := s.dataDir
	if f.Deterministic || f.SortDir != "" {
		return
	}
	// Pebble takes memtables out of the cache. Without space for one more, each flush would evict all blocks.
	memtables := max((memtablesMax-1)*f.MemtableBytes, int64(m.MemTable.Size))
	s.cacheBytes.Store(cacheBytesLeast + tableExpansion*m.Total().TablesSize + memtables)
	unused := f.pebbleCacheBytes()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, open := range f.open {
		unused -= open.cacheBytes.Load()
	}
	f.reserveCache(max(0, unused))
	s.valuesExceedCache.Store(int64(m.BlobFiles.ValueSize) > cacheBytesLeast+f.MemtableBytes)
}

// reserveCache keeps blocks out of a part of the cache: Pebble has no other way to resize it. The caller holds f.mu.
func (f *dataDir) reserveCache(bytes int64) {
	if f.releaseCache != nil {
		f.releaseCache()
	}
	f.releaseCache = f.cache.Reserve(int(bytes))
}
