package watch

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// readUnsynced reads a window for the next unsynced watcher that can. Its result is that of read.
func (s *Stream) readUnsynced() bool {
	if r := s.takeRead(); r != nil {
		s.finishCatchUp(&r.windowRead, r.err)
		return true
	}
	if s.reading != nil { // only a watcher that needs no store can continue, and those are in front
		w := s.unsynced.Front().Value.(*watcher)
		return w != s.reading.only && s.catchUp(w)
	}
	for range s.unsynced.Len() {
		w := s.unsynced.Front().Value.(*watcher)
		s.unsynced.MoveToBack(w.queued)
		if s.catchUp(w) {
			return true
		}
	}
	return false
}

// catchUp reads the next window of an unsynced watcher, or starts to. It returns false if the watcher has to wait for
// memory, for its deferred events, or for the read of another.
func (s *Stream) catchUp(w *watcher) bool {
	h := s.hub
	_, compacted := h.history.Revision()
	h.mu.Lock()
	isInTail := h.canCatchUpFromTail(w) && w.next > compacted
	to, tail := h.notified, h.tail.events
	h.mu.Unlock()
	own := &account{hub: h, charged: s.charged}
	if !isInTail && (w.parked != nil || s.reading != nil) || !own.claimFirst(w.needs) {
		return false
	}
	s.setNeeds(w, 0)
	switch r := (windowRead{account: own, only: w, to: to}); {
	case isInTail:
		r.readEvents(eventsSince(tail, w.next))
		s.finishCatchUp(&r, nil)
	case h.background != nil:
		s.startRead(&storeRead{windowRead: r})
	default:
		s.finishCatchUp(&r, r.readShared(w.next))
	}
	return true
}

// canCatchUpFromTail reports whether the tail has all that an unsynced watcher lacks. Without background reads it never
// needs the tail, because the stream's cursor stands still while it reads. The caller holds the lock.
func (h *Hub) canCatchUpFromTail(w *watcher) bool {
	//mutant:replace h.tail.from 0 watcher-catches-up-from-a-trimmed-tail
	return h.background != nil && w.next >= max(w.tailFrom, h.tail.from)
}

// finishCatchUp gives the stream the events and the memory of an unsynced watcher's read.
func (s *Stream) finishCatchUp(r *windowRead, err error) {
	w := r.only
	s.claimed, s.borrowed = s.claimed+r.claimed, s.borrowed+r.borrowed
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
		//mutant:replace r.to s.hub.published.Load() watcher-skips-to-the-hubs-revision
		w.next = max(w.next, r.to+1)
		s.setNeeds(w, needs)
		s.assign(r)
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
	} else if s.hub.canCatchUpFromTail(w) {
		s.unsynced.MoveToFront(w.queued) // after the reads of all others, the tail might have moved on
	}
}

// sync makes a watcher synced. The caller holds the hub's lock.
func (s *Stream) sync(w *watcher) {
	w.queued = nil
	w.interest.synced.add(w)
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

// events calls Store.EventsIn for a selection. It may visit other events too.
func (h *Hub) events(sel *selection, from, to int64, visit func(*kv.Event) bool) error {
	previous := func(key string) bool { return sel.previous && sel.covers(key) }
	end := sel.end
	if sel.single {
		end = sel.key + "\x00"
	}
	return h.history.EventsIn(sel.key, end, from, to, previous, visit)
}
