package watch

import (
	"slices"
	"sort"
	"sync"
)

// After a restart or a failover, many clients resume the same range from about the same revision. The hub caches the
// windows that their streams have read last. The first stream reads the store, and the others catch up with it from the
// cache, which is faster.

// selection is the cache key of a window: the watched range, and whether events have previous values.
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

// sharedWindows is a cache of windows. The hub's lock guards it, except for fillLocks.
type sharedWindows struct {
	all   []sharedWindow // the oldest first
	bytes int
	// fillLocks are striped by revision. Of the streams at one revision, they let only one read the store.
	fillLocks [16]sync.Mutex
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
func (s *sharedWindows) since(sel selection, revision int64) (events []Event, to int64, ok bool) {
	for _, w := range s.all {
		if w.selection == sel && w.from <= revision && revision <= w.to {
			i := sort.Search(len(w.events), func(i int) bool { return w.events[i].Revision >= revision })
			return w.events[i:], w.to, true
		}
	}
	return nil, 0, false
}

// unsyncedSelection returns the selection of the unsynced watchers, if they all have the same one and no filters.
func (s *Stream) unsyncedSelection() (sel selection, ok bool) {
	for i, w := range s.catchingUp {
		own := selection{w.key, w.end, w.single, w.previous}
		if i > 0 && own != sel || w.noPuts || w.noDeletes || w.deferred {
			return sel, false
		}
		sel, ok = own, ok || w.next <= s.unsynced.at
	}
	return sel, ok
}

// readShared is readStore for the unsynced watchers, through the cache of windows.
func (s *Stream) readShared(to int64) {
	h, from := s.hub, s.unsynced.at
	sel, ok := s.unsyncedSelection()
	// Bypass the cache where only readStore can cope: at a compacted revision, or one that is too large.
	if _, compacted := h.history.Revision(); !ok || from <= compacted || s.unsynced.needs > 0 {
		s.readStore(&s.unsynced, to)
		return
	}
	fill := &h.shared.fillLocks[uint64(from)%uint64(len(h.shared.fillLocks))]
	fill.Lock()
	h.mu.Lock()
	events, end, ok := h.shared.since(sel, from)
	h.mu.Unlock()
	if ok {
		fill.Unlock()
		s.readEvents(&s.unsynced, events, min(to, end))
		return
	}
	defer fill.Unlock()
	if s.readStore(&s.unsynced, to) && s.unsynced.at > from {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.shared.add(sharedWindow{selection: sel, from: from, to: s.unsynced.at - 1, events: s.batch.events},
			h.tail.max)
	}
}
