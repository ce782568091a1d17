package kv

import "cmp"

// bySeeks visits the survivors in revision order, with their values if the scan reads any. It needs no sort buffer,
// but seeks each version. survivor.newest is set only up to the last compaction.
func (h *historyScan) bySeeks(visit func(*survivor)) error {
	d := h.view.backend
	for from := int64(0); from <= h.revision && h.err() == nil; {
		d.read(h.view, h.revision, func(changes DiskReader) error {
			return readFrom(d.disk, func(versions DiskReader) (err error) {
				from, err = h.seekFrom(changes, versions, from, visit)
				return err
			})
		})
	}
	return h.err()
}

// seekFrom visits one or more revisions, and returns the next.
func (h *historyScan) seekFrom(
	changes, versions DiskReader, from int64, visit func(*survivor),
) (next int64, err error) {
	next = h.revision + 1
	n, last := 0, int64(-1)
	changesErr := changes.Changes(from, h.revision, h.values, func(key []byte, v *Stored) bool {
		if n >= changesPerReader && v.ModRevision != last {
			next = v.ModRevision
			return false
		}
		n, last = n+1, v.ModRevision
		err = h.visitIfSurvives(versions, &survivor{Stored: v, key: key}, visit)
		return err == nil && h.running()
	})
	return next, cmp.Or(err, changesErr)
}

func (h *historyScan) visitIfSurvives(r DiskReader, s *survivor, visit func(*survivor)) error {
	compacted := h.view.compacted
	if s.ModRevision > compacted {
		visit(s)
		return nil
	}
	if s.ModRevision < compacted && s.Version.Version == 0 {
		return nil
	}
	found, _, err := r.Find(string(s.key), h.revision, false)
	s.newest = found.ModRevision <= compacted
	if err == nil && !s.newest {
		found, _, err = r.Find(string(s.key), compacted, false)
	}
	if err == nil && s.position() == (position{found.ModRevision, found.Sub}) {
		visit(s)
	}
	return err
}
