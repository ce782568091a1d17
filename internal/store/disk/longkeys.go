package disk

import "slices"

// KeyMemory returns how many bytes of keys the store in use keeps in memory outside of any cache: the first and the
// last key of each table, and the first of each block of counts. With keys of hundreds of KiB a table holds only a few,
// so this is a large fraction of all keys, and this package cannot bound it. The server rejects long keys if it grows
// too large.
//
// It may be called on any store of the directory, even one that was replaced and closed.
func (s *store) KeyMemory() (bytes int64) {
	s = s.dataDir.inUse()
	if s == nil || s.acquire() != nil {
		return 0
	}
	defer s.release()
	levels, _ := s.db.SSTables() // it reads no file
	for _, table := range slices.Concat(levels...) {
		bytes += int64(len(table.Smallest.UserKey) + len(table.Largest.UserKey))
	}
	s.counts.mu.RLock()
	defer s.counts.mu.RUnlock()
	for i := range s.counts.blocks {
		bytes += int64(len(s.counts.blocks[i].first))
	}
	return bytes
}
