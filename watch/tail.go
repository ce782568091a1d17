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
}

// eventBytes is about how much memory an event takes besides its encoded bytes.
const eventBytes = 96

func (e *Event) heldBytes() int { return eventBytes + len(e.Key) + len(e.now) + len(e.before) }

func (t *tail) add(e Event) {
	t.events = append(t.events, e)
	t.bytes += e.heldBytes()
}

// trim drops the older half, in bytes, of a tail that is too large. It never cuts a revision.
func (t *tail) trim() {
	if t.bytes <= t.max {
		return
	}
	i := 0
	for ; i < len(t.events) && (t.bytes > t.max/2 || t.events[i].Revision < t.from); i++ {
		t.bytes -= t.events[i].heldBytes()
		t.from = t.events[i].Revision + 1
	}
	t.events = slices.Clone(t.events[i:])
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
