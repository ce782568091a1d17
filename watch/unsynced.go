package watch

import (
	"errors"

	"github.com/balsa-raft/balsa/kv"
)

// readUnsynced reads a window for the next unsynced watcher that has the memory for it. Its result is that of read.
func (s *Stream) readUnsynced() bool {
	for range s.unsynced.Len() {
		w := s.unsynced.Front().Value.(*watcher)
		s.unsynced.MoveToBack(w.queued)
		if s.claimFirst(w.needs) {
			s.catchUp(w)
			return true
		}
	}
	return false
}

// catchUp reads the next window of an unsynced watcher.
func (s *Stream) catchUp(w *watcher) {
	s.hub.mu.Lock()
	r := windowRead{Stream: s, only: w, to: s.hub.notified}
	s.hub.mu.Unlock()
	err := r.readShared(w.next)
	needs := r.finish()
	s.skipped += r.seen.events
	switch {
	case errors.Is(err, kv.ErrCompacted):
		_, compacted := s.hub.history.Revision()
		s.cancelAt(w, compacted)
	case err != nil: // the store's disk has failed, and the member stops
		s.unreadable = true
	case needs > 0 && s.hub.neverFits(needs):
		s.cancelAt(w, r.revision+1)
	default:
		r.assign()
		//mutant:replace r.to s.hub.published.Load() watcher-skips-to-the-hubs-revision
		w.next = max(w.next, r.to+1)
		s.setNeeds(w, needs)
		s.syncIfCaughtUp(w)
	}
}

// syncIfCaughtUp makes a watcher synced if the stream has yet to read all its remaining events from the tail.
func (s *Stream) syncIfCaughtUp(w *watcher) {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	//mutant:replace s.cursor w.start watcher-synced-behind-the-cursor
	//mutant:replace w.tailFrom s.cursor watcher-synced-before-the-tail
	if w.needs == 0 && w.next > s.cursor && w.next >= w.tailFrom {
		s.unsynced.Remove(w.queued)
		s.sync(w)
	}
}

// sync makes a watcher synced. The caller holds the hub's lock.
func (s *Stream) sync(w *watcher) {
	w.queued = nil
	w.interest.synced = append(w.interest.synced, w)
	s.synced.add(w.key, w.end, w.single, w)
	s.newest = s.hub.notified
}

// unsync makes the watchers unsynced that the hub has evicted.
func (s *Stream) unsync(evicted []eviction) {
	for _, e := range evicted {
		if w := e.watcher; !w.stopped {
			s.removeSynced(w)
			w.next, w.queued = e.revision, s.unsynced.PushBack(w)
		}
	}
}

func (s *Stream) removeSynced(w *watcher) {
	s.synced.remove(w.key, w.end, w.single, w)
	s.needs = 0 // the memory may have been for this watcher
}

// events calls History.Events for a selection. It may visit other events too.
func (h *Hub) events(sel *selection, from, to int64, visit func(*kv.Event) bool) error {
	h.readers <- struct{}{}
	defer func() { <-h.readers }()
	previous := func(key string) bool { return sel.previous && sel.covers(key) }
	store, ok := h.history.(*kv.Store) // not an interface, which would bypass a wrapper that embeds it
	if !ok {
		return h.history.Events(from, to, previous, visit)
	}
	end := sel.end
	if sel.single {
		end = sel.key + "\x00"
	}
	return store.EventsIn(sel.key, end, from, to, previous, visit)
}
