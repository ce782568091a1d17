package kv

import (
	"cmp"
	"slices"
)

// keeps reports whether a version survives the last compaction, given the newest version of its key at the compaction
// revision.
func (v *view) keeps(ver, newest *Stored) bool {
	switch {
	case ver.ModRevision > v.compacted:
		return true
	case newest.ModRevision != ver.ModRevision || newest.Sub != ver.Sub:
		return false
	}
	return ver.Version.Version > 0 || ver.ModRevision == v.compacted
}

// eachChange calls visit with all versions up to a revision that survive the last compaction, in revision order, until
// visit fails. The Change is valid until visit returns, and visit may use the finder. The scan can take an hour, so it
// aborts when the store is closed.
func (d *onDisk) eachChange(v *view, revision int64, visit func(finder, *Change) error) error {
	var stopped error
	var blank []byte
	var c Change
	kept := func(find finder, key string, s, _ *Stored) (bool, error) {
		if d.closing.Load() {
			stopped = errClosed
			return false, nil
		}
		if s.ModRevision <= v.compacted {
			if newest, err := find(key, v.compacted, false); err != nil || !v.keeps(s, &newest) {
				return true, err
			}
		}
		c = Change{Key: key, Sub: s.Sub, Now: s.Version}
		if v.blankValues {
			blank = slices.Grow(blank, s.Length)
			c.Now.Value = blank[:s.Length]
		}
		stopped = visit(find, &c)
		return stopped == nil, nil
	}
	for from, more := int64(0), true; more && from <= revision; {
		from, more = d.readChanges(v, from, revision, nil, kept)
	}
	return cmp.Or(stopped, v.err)
}

// hash hashes the history up to a revision.
func (d *onDisk) hash(v *view, revision int64, sum *historySum) error {
	sum.anyKept = d.count(v, "", "", revision) > 0
	return d.eachChange(v, revision, func(find finder, c *Change) error {
		h := hashedVersion{key: c.Key, version: c.version()}
		if h.mod <= v.compacted && !h.tombstone() {
			now, err := find(c.Key, revision, false)
			if err != nil {
				return err
			}
			h.kept = now.ModRevision == h.mod && now.Sub == h.sub
		}
		sum.add(&h)
		return nil
	})
}

// version converts the change without copying its value.
func (c *Change) version() version {
	n := &c.Now
	return version{
		value: n.Value, create: n.CreateRevision, mod: n.ModRevision, number: n.Version, lease: n.Lease, sub: c.Sub,
	}
}
