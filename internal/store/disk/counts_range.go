package disk

import (
	"sort"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// inner describes the blocks that lie entirely within a range: they cover [from, end), and have that many keys.
type inner struct {
	span
	keys   int64
	events *pebble.Iterator // if not nil, the later creations and deletions must still be subtracted
}

// inside returns the blocks that lie entirely within a range, as of a revision. ok is false if there are none.
func (s *store) inside(from, end string, revision int64) (in inner, ok bool, err error) {
	c := &s.counts
	c.mu.RLock()
	defer c.mu.RUnlock()
	first := sort.Search(len(c.blocks), func(i int) bool { return c.blocks[i].first >= from })
	last := len(c.blocks)
	if end != "" {
		if last = c.find(end); last <= first {
			return in, false, nil
		}
		in.end = c.blocks[last].first
	}
	if first == last {
		return in, false, nil
	}
	in.from = c.blocks[first].first
	changed := int64(0)
	for i := first; i < last; i++ {
		in.keys += c.blocks[i].keys
		changed = max(changed, c.blocks[i].changed)
	}
	if changed <= revision {
		return in, true, nil
	}
	if revision >= c.recent.since {
		later := c.recent.after(revision)
		for _, d := range later.newestFirst(in.span) {
			in.keys -= int64(d.by)
		}
		return in, true, nil
	}
	in.events, err = s.db.NewIter(&pebble.IterOptions{
		LowerBound: appendEvent(nil, position{mod: revision + 1}), UpperBound: []byte{kindEvent + 1, 0},
	})
	return in, true, err
}

// rewind turns in.keys into the count at the revision, by undoing the creations and deletions in the later events. It
// reports false if there are more events than keys, so that scanning the keys is cheaper.
func (in *inner) rewind() (ok bool, err error) {
	left := in.keys
	for valid := in.events.First(); valid; valid = in.events.Next() {
		if left--; left < 0 {
			return false, nil
		}
		value, err := in.events.ValueAndErr()
		if err != nil {
			return false, err
		}
		c, err := parseChange(value)
		if err != nil {
			return false, err
		}
		if in.contains(c.key) {
			in.keys -= countDelta(c.existed, !c.deletes)
		}
	}
	return true, in.events.Error()
}

// Count implements kv.DiskReader. The comment of counts has an example.
func (r *reader) Count(from, end string, revision int64) (int64, error) {
	//mutant:replace r.current r.s.written.Load() disk-count-ahead-of-its-reader
	revision = min(revision, r.current)
	in, ok, err := r.s.inside(from, end, revision)
	if err == nil && in.events != nil {
		ok, err = in.rewind()
		_ = r.s.closeCounted(in.events) // rewind has checked its error
	}
	if err != nil {
		return 0, wrap(err)
	}
	if !ok {
		return r.countKeys(span{from, end}, revision)
	}
	var before, after int64
	if from < in.from {
		before, err = r.countKeys(span{from, in.from}, revision)
	}
	if err == nil && in.end < end {
		after, err = r.countKeys(span{in.end, end}, revision)
	}
	return before + in.keys + after, err
}

// countKeys scans a span, except the parts for which a block has the exact list.
func (r *reader) countKeys(keys span, revision int64) (n int64, err error) {
	count := func([]byte, *kv.Stored) bool { n++; return true }
	for s := range r.segments(keys, revision) {
		if s.listed && revision <= r.complete { // at a later revision, the list may have deleted keys too
			n += int64(len(s.keys))
		} else if _, err := r.scanSegment(&s, revision, count); err != nil {
			return 0, err
		}
	}
	return n, nil
}
