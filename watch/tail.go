package watch

import (
	"slices"
	"sort"
)

// tail has the newest events for which a stream waits, in order. What was read from it stays valid: events are
// only appended, and to drop some of them the others are copied.
type tail struct {
	from   int64 // the tail has all events from this revision on for which a stream waited when they were made
	events []Event
	bytes  int // of the events
	max    int
	kept   int // bytes after the last drop
}

// eventBytes is about how much memory an event takes besides its encoded bytes.
const eventBytes = 96

func (e *Event) heldBytes() int { return eventBytes + len(e.Key) + e.bytes(true) }

func (t *tail) add(e Event) {
	t.events = append(t.events, e)
	t.bytes += e.heldBytes()
}

// tailStepBytes is by how much the tail grows at least before it drops the events that all streams have read.
const tailStepBytes = 256 << 10

// isDue reports whether the tail is too large, or has doubled. Finding what all streams have read takes a step for
// each, so that waits for as many events.
func (t *tail) isDue(streams int) bool {
	return t.bytes > t.max || t.bytes > 2*t.kept+tailStepBytes && len(t.events) >= streams
}

// trim drops the events before a revision, and more if the tail is over half of its limit. It never cuts a revision.
func (t *tail) trim(needed int64) {
	t.from = max(t.from, needed)
	i := 0
	for ; i < len(t.events) && (t.bytes > t.max/2 || t.events[i].Revision < t.from); i++ {
		t.bytes -= t.events[i].heldBytes()
		//mutant:skip watch-misses-trimmed-events
		t.from = max(t.from, t.events[i].Revision+1)
	}
	t.events, t.kept = slices.Clone(t.events[i:]), t.bytes
}

// clear forgets all events. New ones will come from the revision on.
func (t *tail) clear(from int64) { *t = tail{from: from, max: t.max} }

// since returns the events of a revision and later ones, or false if some of them are gone.
func (t *tail) since(revision int64) ([]Event, bool) {
	if revision < t.from {
		return nil, false
	}
	i := sort.Search(len(t.events), func(i int) bool { return t.events[i].Revision >= revision })
	return t.events[i:len(t.events):len(t.events)], true
}
