package watch

import (
	"hash/maphash"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/semaphore"
)

// After a restart or a failover, many clients resume the same range from about the same revision. The hub caches the
// windows that their streams have read last. The first stream reads the store, and the others catch up with it from the
// cache, which is faster.

// sharedWindow is all events of a selection in the revisions [from, to].
type sharedWindow struct {
	selection
	from, to int64
	full     bool // the window ends because of its size, and not at what was the newest revision
	events   []Event
	bytes    int
}

// sharedWindowsMax bounds the search for a window.
const sharedWindowsMax = 64

// sharedWindows is a cache of windows. The hub's lock guards it, except for fillLocks.
type sharedWindows struct {
	all   []sharedWindow // the oldest first
	bytes int
	// fillLocks are striped. Of the watchers that need the same window, they let only one read the store.
	fillLocks [256]semaphore.Semaphore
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

// find returns a window that has a revision, if there is one.
func (s *sharedWindows) find(sel selection, revision int64) (sharedWindow, bool) {
	for i := range s.all {
		if w := &s.all[i]; w.from <= revision && revision <= w.to && w.selection == sel {
			return *w, true
		}
	}
	return sharedWindow{}, false
}

// readShared is readStore through the cache of windows.
func (r *windowRead) readShared(from int64) error {
	h, sel := r.hub, r.only.selection
	if _, compacted := h.history.Revision(); from <= compacted {
		return r.readStore(from)
	}
	fill := h.shared.fillLocks[(maphash.String(seed, sel.key)+uint64(from))%uint64(len(h.shared.fillLocks))]
	if !fill.Acquire(r.abandoned) {
		return errAbandoned
	}
	h.mu.Lock()
	cached, ok := h.shared.find(sel, from)
	h.mu.Unlock()
	if ok {
		fill.Release()
		return r.readCached(cached, from)
	}
	defer fill.Release()
	newest := r.to
	if err := r.readStore(from); err != nil || r.overBudget {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.shared.add(sharedWindow{selection: sel, from: from, to: r.to, full: r.to < newest, events: r.events}, h.tail.max)
	return nil
}

func (r *windowRead) readCached(cached sharedWindow, from int64) error {
	if cached.full {
		r.to = min(r.to, cached.to)
	}
	r.readEvents(eventsSince(cached.events, from))
	if r.to <= cached.to {
		return nil
	}
	// Without the rest the watcher would stay unsynced, and a compaction could cancel it although it has all events.
	return r.readStore(cached.to + 1)
}
