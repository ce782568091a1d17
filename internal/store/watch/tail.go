package watch

import (
	"slices"
	"sort"
)

// tail buffers the newest watched events, in order. A slice that was read from it stays valid: events are only
// appended, and trim copies the remaining ones.
type tail struct {
	events []Event
	bytes  int // of the events
	max    int
	kept   int   // bytes after the last trim
	from   int64 // it has dropped no event from this revision on
}

// eventBytes is the approximate memory overhead of an event, in addition to its encoded size.
const eventBytes = 96

func (e *Event) heldBytes() int { return eventBytes + len(e.Key) + e.bytes(true) }

func (t *tail) add(e Event) {
	t.events = append(t.events, e)
	t.bytes += e.heldBytes()
}

// tailStepBytes is the minimum growth of the tail between two trims of the events that all streams have read.
const tailStepBytes = 256 << 10

// needsTrim reports whether the tail is too large, or has doubled. A trim costs one step per stream, so in the second
// case it waits until there are as many events as streams.
func (t *tail) needsTrim(streams int) bool {
	return t.bytes > t.max || t.bytes > 2*t.kept+tailStepBytes && len(t.events) >= streams
}

// trim drops the events before a revision, and more if the tail is over half of its limit. It never splits a revision.
// It returns the additional events, which a stream may not have read.
func (t *tail) trim(needed int64) (evicted []Event) {
	read := len(t.events) - len(t.since(needed))
	i := 0
	for ; i < len(t.events) && (t.bytes > t.max/2 || t.events[i].Revision < needed); i++ {
		t.bytes -= t.events[i].heldBytes()
		t.from = t.events[i].Revision + 1
		needed = max(needed, t.from)
	}
	evicted, t.events, t.kept = t.events[read:i], slices.Clone(t.events[i:]), t.bytes
	return evicted
}

func (t *tail) clear() {
	if n := len(t.events); n > 0 {
		t.from = t.events[n-1].Revision + 1
	}
	*t = tail{max: t.max, from: t.from}
}

// since returns the events that the tail has of a revision and later ones.
func (t *tail) since(revision int64) []Event { return eventsSince(t.events, revision) }

func eventsSince(events []Event, revision int64) []Event {
	return events[sort.Search(len(events), func(i int) bool { return events[i].Revision >= revision }):]
}
