package kv

// Weight is a key's contribution to Store.Size.
type Weight struct {
	Key     string
	Bytes   int64 // of the key with all its versions
	Old     int64 // the part of Bytes in superseded and deleted versions, which a compaction frees
	Deleted bool  // the key is deleted, but it still has versions
}

// Weigh calls visit with the size of each key in [from, end), in key order. An empty end means no upper bound. It
// visits at most limit keys, and returns the key to continue from, or "" if none is left. visit must be quick and must
// not call the store, because it blocks writes.
func (s *Store) Weigh(from, end string, limit int, visit func(Weight)) (next string) {
	v := s.begin()
	defer v.end()
	if v.disk != nil {
		return v.disk.weigh(&v, from, end, limit, visit)
	}
	v.chains(from, func(c *chain) bool {
		if end != "" && c.key >= end {
			return false
		}
		if limit--; limit < 0 {
			next = c.key
			return false
		}
		visit(c.weight())
		return true
	})
	return next
}

func (c *chain) weight() Weight {
	w := Weight{Key: c.key, Old: c.older.bytes, Deleted: c.latest.tombstone()}
	w.Bytes = chainBytes + int64(len(c.key)) + c.latest.bytes() + w.Old
	if w.Deleted {
		w.Old = w.Bytes
	}
	return w
}
