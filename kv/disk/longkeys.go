package disk

import "slices"

// KeyMemory returns how many bytes of keys the store in use keeps in memory outside of any cache: the first and the
// last key of each table, and the first of each block of counts. With keys of hundreds of KiB a table has only a few,
// so this is a large part of all keys, and nothing here can bound it. The server rejects long keys if it is too much.
//
// It may be called on any store of the directory, also after that was succeeded and closed.
func (s *store) KeyMemory() (bytes int64) {
	s = s.dataDir.inUse()
	if s == nil || s.enter() != nil {
		return 0
	}
	defer s.leave()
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
