package disk

import (
	"iter"
	"maps"
	"slices"
)

// segment is the part of a key range that lies in one block of counts. A read seeks to each of its keys if it is
// listed, and otherwise walks through all its records, including those of deleted keys: see livekeys.go.
//
// A block lists the keys that exist now, but a read is at a revision. So the list is rewound: the creations and
// deletions after that revision, which counts.recent has, are undone. If the block lists [a f], and b was deleted at
// revision 8 and f created at 9, then a read at 7 gets [a b].
//
// The invariant is that keys lacks no key that exists at the read's revision. It may have others, which the read
// finds to be absent.
type segment struct {
	span
	listed   bool     // the read needs no keys but these:
	keys     []string // in order
	sparseAt int64    // see block.sparseAt
}

// To rewind a list, a read passes all later creations and deletions, called deltas, of the whole store. Without the
// list it would take block.garbage more iterator steps, each of which costs as much as deltasPerStep deltas. So it uses
// the list only for up to deltasFree + deltasPerStep*garbage deltas, and never for more than deltasMax.
const deltasFree, deltasPerStep, deltasMax = 64, 8, 1 << 14

// segments yields the segments of a range that may have keys at a revision.
func (r *reader) segments(keys span, revision int64) iter.Seq[segment] {
	return func(yield func(segment) bool) {
		for rest := keys; !rest.isEmpty(); {
			s := r.firstSegment(rest, revision, revision)
			if !yield(s) || s.end == keys.end {
				return
			}
			rest.from = s.end
		}
	}
}

// firstSegment returns the first segment of a range that may have keys at one of the revisions [oldest, newest]. It is
// the last one if it ends where the range does.
func (r *reader) firstSegment(keys span, oldest, newest int64) segment {
	// The blocks can be ahead of the reader, which still sees the keys that were deleted since it was opened.
	//mutant:skip disk-list-is-ahead-of-reader
	oldest = min(oldest, r.complete)
	//mutant:replace oldest newest disk-list-at-the-newest-revision
	first, later := r.s.counts.currentSegment(keys, oldest)
	if later.len() > 0 {
		//mutant:skip disk-list-ignores-later-deletes
		//mutant:replace newest oldest disk-list-rewound-too-far
		first.rewind(&later, newest)
	}
	return first
}

// currentSegment returns the first segment with its current keys, and the creations and deletions after the revision.
func (c *counts) currentSegment(keys span, revision int64) (first segment, later deltaLog) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	at := c.find(keys.from)
	for c.blocks[at].isEmptySince(revision) && c.span(at).intersect(keys).end != keys.end {
		at++
	}
	b := &c.blocks[at]
	first = segment{span: c.span(at).intersect(keys), sparseAt: b.sparseAt()}
	if !b.isListed() {
		return first, deltaLog{}
	}
	if b.changed > revision {
		later = c.recent.after(revision)
		if revision < c.recent.since || later.len() > min(deltasFree+deltasPerStep*b.garbage, deltasMax) {
			return first, deltaLog{}
		}
	}
	first.listed, first.keys = true, slices.Clone(b.live.in(first.span))
	return first, later
}

// rewind adds the keys that were deleted later, and removes those that exist only after revision newest.
func (s *segment) rewind(later *deltaLog, newest int64) {
	keys := make(map[string]bool, len(s.keys))
	for _, key := range s.keys {
		keys[key] = true
	}
	for key, d := range later.newestFirst(s.span) {
		if d.by < 0 {
			keys[string(key)] = true
		} else if d.revision > newest {
			delete(keys, string(key))
		}
	}
	s.keys = slices.Sorted(maps.Keys(keys))
}
