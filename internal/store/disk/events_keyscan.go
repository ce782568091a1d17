package disk

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

const (
	// keyScanBytes is the size of the changes that a key scan keeps: a little more than a watcher reads at a time. It
	// collects up to twice as much, and then drops the newest.
	keyScanBytes = 320 << 10
	// A change counts as its key, foundBytes, and up to foundValueBytes of its value.
	foundBytes, foundValueBytes = 48, 32 << 10
	// newestVersions is how many versions of a key are read newest first, which needs no seek.
	newestVersions = 4
)

// keyScan finds the oldest changes of the keys [key, end) from a position on, in their versions. It reads no values,
// and at most one earlier version of each key.
type keyScan struct {
	r        *reader
	key, end string
	stop     position      // it is lowered when there are too many changes
	found    []foundChange // all changes before stop of the keys scanned so far
	bytes    int           // of found

	segment  *segment         // the one being scanned; nil before the first
	keys     *pebble.Iterator // over a segment that is not listed; nil until it is needed
	versions *pebble.Iterator // over some versions of one key; nil until it is needed
}

// foundChange identifies a version.
type foundChange struct {
	position
	key   []byte
	bytes int
}

// step collects the changes of the next key from a position on, which never decreases. It returns its cost.
func (s *keyScan) step(from position) (steps int, more bool, err error) {
	switch {
	case isSingleKey(s.key, s.end):
		steps, err = s.collectOldest([]byte(s.key), from, s.stop)
		return steps, false, err
	case s.segment == nil:
		return s.startSegment(s.key, from)
	case len(s.segment.keys) > 0:
		steps, err = s.collectOldest([]byte(s.segment.keys[0]), from, s.stop)
		s.segment.keys = s.segment.keys[1:]
		return steps, true, err
	case s.keys != nil && s.keys.Valid() && s.keys.NextPrefix():
		steps, err = s.collect(from)
		return steps, true, err
	case s.keys != nil && s.keys.Error() != nil:
		return 0, false, s.keys.Error()
	case s.segment.end == s.end:
		return 1, false, nil
	}
	return s.startSegment(s.segment.end, from)
}

// startSegment is step for the first segment from a key on.
func (s *keyScan) startSegment(key string, from position) (steps int, more bool, err error) {
	rest := span{key, s.end}
	if rest.isEmpty() {
		return 1, false, nil
	}
	// A key that changes at a revision exists either then or just before.
	first := s.r.firstSegment(rest, from.mod-1, math.MaxInt64)
	s.segment = &first
	if first.listed {
		return 1, true, nil
	}
	if s.keys == nil {
		s.keys, err = s.r.newIter(first.bounds())
	} else {
		s.keys.SetBounds(first.bounds())
	}
	if err == nil && s.keys.First() {
		steps, err = s.collect(from)
	}
	return stepsPerSeek + steps, true, err
}

// collect collects the changes of the key whose newest version s.keys is on.
func (s *keyScan) collect(from position) (steps int, err error) {
	var key []byte
	var v kv.Stored
	for steps = 1; ; steps++ {
		found, err := parseVersion(s.keys.Key(), &v)
		m := position{v.ModRevision, v.Sub}
		if err != nil || m.before(from) {
			return steps, err
		}
		if !bytes.Equal(found, key) { // Next reaches another key if an imported history lacks the version before
			key = bytes.Clone(found)
		}
		s.add(key, &v)
		// If the version before is trimmed, Next would step over any number of Pebble's tombstones.
		mayBeOldest := v.Version.Version == 1 || m.mod == from.mod
		if mayBeOldest || steps >= newestVersions {
			rest, err := s.collectOldest(key, from, earlier(m, s.stop))
			return steps + rest, err
		}
		if !s.keys.Next() {
			return steps, s.keys.Error()
		}
	}
}

// collectOldest collects the changes of a key in [from, stop), oldest first, until the scan has enough.
func (s *keyScan) collectOldest(key []byte, from, stop position) (steps int, err error) {
	if !from.before(stop) {
		return 0, nil
	}
	lower, upper := appendPosition(nil, key, stop.previous()), appendPosition(nil, key, from.previous())
	if s.versions == nil {
		s.versions, err = s.r.newIter(lower, upper)
	} else {
		s.versions.SetBounds(lower, upper)
	}
	if err != nil {
		return 0, err
	}
	var v kv.Stored
	for valid := s.versions.Last(); valid; valid = s.versions.Prev() {
		if _, err := parseVersion(s.versions.Key(), &v); err != nil {
			return 0, err
		}
		if !s.add(key, &v) {
			break
		}
		steps++
	}
	return stepsPerSeek + steps, s.versions.Error()
}

// previous returns the last position before m. m.mod must be positive.
func (m position) previous() position {
	if m.sub == 0 {
		return position{m.mod - 1, math.MaxInt32}
	}
	return position{m.mod, m.sub - 1}
}

// add records a change if it is before s.stop, and reports whether it was.
func (s *keyScan) add(key []byte, v *kv.Stored) bool {
	c := foundChange{position{v.ModRevision, v.Sub}, key, foundBytes + len(key) + min(v.Length, foundValueBytes)}
	if !c.before(s.stop) {
		return false
	}
	s.found, s.bytes = append(s.found, c), s.bytes+c.bytes
	if s.bytes > 2*keyScanBytes {
		s.dropNewest()
	}
	return true
}

func (s *keyScan) dropNewest() {
	s.bytes = 0
	for i, c := range s.sorted(position{}) {
		if s.bytes >= keyScanBytes {
			s.found, s.stop = s.found[:i], c.position
			return
		}
		s.bytes += c.bytes
	}
}

// sorted returns the changes from a position on, in revision order.
func (s *keyScan) sorted(from position) []foundChange {
	s.found = slices.DeleteFunc(s.found, func(c foundChange) bool { return c.before(from) })
	slices.SortFunc(s.found, func(a, b foundChange) int {
		return cmp.Or(cmp.Compare(a.mod, b.mod), cmp.Compare(a.sub, b.sub))
	})
	return s.found
}

func (s *keyScan) close() {
	if s.versions != nil {
		s.r.closeIter(s.versions)
	}
	if s.keys != nil {
		s.r.closeIter(s.keys)
	}
}
