package watch

import (
	"slices"
	"sort"
	"sync"
)

// After a restart or a failover, many clients resume the same range from about the same revision. The hub keeps the
// windows that their streams have read last. The first stream reads the store, and the others, which are faster, catch
// up with it.

// selection says which events a window has.
type selection struct {
	key, end         string
	single, previous bool
}

// sharedWindow is all events of a selection in the revisions [from, to].
type sharedWindow struct {
	selection
	from, to int64
	events   []Event
	bytes    int
}

// sharedWindowsMax bounds the search for a window.
const sharedWindowsMax = 64

// sharedWindows is guarded by the hub's lock, except for turns.
type sharedWindows struct {
	all   []sharedWindow // the oldest first
	bytes int
	// turns, by revision, keep streams that are at the same one from all reading the store.
	turns [16]sync.Mutex
}

func (s *sharedWindows) add(w sharedWindow, bytesMax int) {
	for i := range w.events {
		w.bytes += w.events[i].heldBytes()
	}
	s.all, s.bytes = append(s.all, w), s.bytes+w.bytes
	for len(s.all) > sharedWindowsMax || s.bytes > bytesMax {
		s.bytes -= s.all[0].bytes
		s.all = slices.Delete(s.all, 0, 1)
	}
}

// since returns the events from a revision to the end of its window, or false if no window has it.
func (s *sharedWindows) since(of selection, revision int64) (events []Event, to int64, ok bool) {
	for _, w := range s.all {
		if w.selection == of && w.from <= revision && revision <= w.to {
			i := sort.Search(len(w.events), func(i int) bool { return w.events[i].Revision >= revision })
			return w.events[i:], w.to, true
		}
	}
	return nil, 0, false
}

// lateSelection returns what the late watchers read next, if that is the same for all, and not filtered.
func (s *Stream) lateSelection() (of selection, ok bool) {
	for i, w := range s.arriving {
		its := selection{w.key, w.end, w.single, w.previous}
		if i > 0 && its != of || w.noPuts || w.noDeletes || w.deferred {
			return of, false
		}
		of, ok = its, ok || w.next <= s.late.at
	}
	return of, ok
}

// readShared is readStore for the late watchers, through the shared windows.
func (s *Stream) readShared(to int64) {
	h, from := s.hub, s.late.at
	of, ok := s.lateSelection()
	// Only the store knows what a compaction has left, and what to do about a revision that is too large.
	if _, compacted := h.history.Revision(); !ok || from <= compacted || s.late.needs > 0 {
		s.readStore(&s.late, to)
		return
	}
	turn := &h.shared.turns[uint64(from)%uint64(len(h.shared.turns))]
	turn.Lock()
	h.mu.Lock()
	events, end, ok := h.shared.since(of, from)
	h.mu.Unlock()
	if ok {
		turn.Unlock()
		s.readEvents(&s.late, events, min(to, end))
		return
	}
	defer turn.Unlock()
	if s.readStore(&s.late, to) && s.late.at > from {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.shared.add(sharedWindow{selection: of, from: from, to: s.late.at - 1, events: s.batch.events}, h.tail.max)
	}
}
