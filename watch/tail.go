package watch

import (
	"slices"
	"sort"
)

// tail buffers the newest watched events, in order. A slice that was read from it stays valid: events are only
// appended, and trim copies the remaining ones.
type tail struct {
	from   int64 // the tail has every event from this revision on that was watched when it happened
	events []Event
	bytes  int // of the events
	max    int
	kept   int // bytes after the last trim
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

// clear drops all events. New ones start at revision from.
func (t *tail) clear(from int64) { *t = tail{from: from, max: t.max} }

// since returns the events of a revision and later ones, or false if some of them are gone.
func (t *tail) since(revision int64) ([]Event, bool) {
	if revision < t.from {
		return nil, false
	}
	i := sort.Search(len(t.events), func(i int) bool { return t.events[i].Revision >= revision })
	return t.events[i:len(t.events):len(t.events)], true
}
