package kv

// Weight is a key's contribution to Store.Size.
type Weight struct {
	Key     string
	Bytes   int64 // of the key with all its versions
	Old     int64 // the part of Bytes in superseded and deleted versions, which a compaction frees
	Deleted bool  // the key is deleted, but it still has versions
}

// Weigh calls visit with the size of each key in [from, end), in key order. An empty end means no upper bound. It
// visits at most limit keys, and returns the key to continue from, or "" if none is left. A disk reader is open while
// visit runs, so visit must be quick.
func (s *Store) Weigh(from, end string, limit int, visit func(Weight)) (next string) {
	v := s.begin()
	defer v.end()
	var w Weight
	var latest Stored
	flush := func() {
		if w.Key == "" {
			return
		}
		if w.Deleted = latest.Version.Version == 0; w.Deleted {
			w.Old = w.Bytes
		} else {
			w.Old = w.Bytes - latest.Bytes(len(w.Key))
		}
		visit(w)
	}
	v.backend.read(&v, v.current, func(r DiskReader) error {
		return r.Versions(0, from, 0, 0, false, func(key []byte, s *Stored) bool {
			if s.ModRevision > v.current {
				return end == "" || string(key) < end
			}
			if string(key) != w.Key {
				flush()
				w = Weight{}
				if end != "" && string(key) >= end {
					return false
				}
				if limit--; limit < 0 {
					next = string(key)
					return false
				}
				w.Key = string(key)
			}
			w.Bytes += s.Bytes(len(key))
			latest = *s
			latest.Value = nil
			return true
		})
	})
	flush()
	return next
}
