package watch

import (
	"cmp"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// window limits how much is read before the events found are delivered. A single revision is always read as a whole,
// even if it exceeds a limit.
type window struct {
	events  int // events that no watcher wants
	matches int // matches, counted once per watcher
	bytes   int // encoded size of the matching events
}

// A client that stops reading retains one window in memory, plus one response. It may also retain deferred events,
// and a background read.
var windowDefault = window{events: 4 << 10, matches: 4 << 10, bytes: 256 << 10}

// read reads the next events. It returns false if there was nothing to read, or no memory for it.
func (s *Stream) read() bool {
	// The unsynced and the synced watchers alternate, so that neither a long catch-up nor a high write rate starves the
	// others.
	s.unsyncedTurn = !s.unsyncedTurn
	if s.unsyncedTurn {
		return s.readUnsynced() || s.readSynced()
	}
	return s.readSynced() || s.readUnsynced()
}

// readSynced reads events for the synced watchers, from the hub's tail. Its result is that of read.
func (s *Stream) readSynced() bool {
	h := s.hub
	h.mu.Lock()
	evicted, unread, marked, tail := s.evicted, s.unread, s.marked, h.tail.events
	s.evicted = nil
	h.mu.Unlock()
	if len(evicted) > 0 {
		s.unsync(evicted)
		return true
	}
	// If all watchers wait for loads, their next events stay in the tail, where they take no memory for each stream.
	allWait := s.parked.Len() > 0 && s.parked.Len() == len(s.watchers)
	if unread == 0 || allWait || s.progressAwaitsLoads(unread-1) || !s.claimFirst(s.needs) {
		return false
	}
	r := windowRead{account: &s.account, synced: &s.synced, to: marked}
	r.readEvents(eventsSince(tail, unread))
	s.needs = r.finish()
	//mutant:replace r.to marked watch-cursor-passes-the-window
	//mutant:stale r.to watch-cursor-passes-a-dropped-revision
	if s.moveCursor(r.to) {
		s.assign(&r)
	}
	return true
}

// moveCursor records that the synced watchers have read up to a revision. It fails if the hub has evicted a watcher
// during the read, which would get the same events again from the store.
func (s *Stream) moveCursor(to int64) bool {
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	if len(s.evicted) > 0 {
		return false
	}
	//mutant:earlier watch-cursor-moves-despite-eviction
	s.cursor, s.unread = to, 0
	if s.marked > to {
		s.unread = to + 1
	}
	return true
}

// windowRead is one read: for all synced watchers, or for one unsynced watcher.
type windowRead struct {
	*account
	synced    *ranges[*watcher]
	only      *watcher      // the unsynced watcher, or nil
	to        int64         // the last revision to read; it is lowered when the read has enough
	abandoned chan struct{} // of a background read; it is closed when its watcher is cancelled
	events    []Event       // that watchers want
	seen      window
	memory    int // what the events take

	first          int64 // the revision of the first event examined; a read that stopped there would make no progress
	revision       int64 // of the last wanted event
	completeMemory int   // what the complete revisions take
	complete       int   // how many of the events belong to earlier, complete revisions
	overBudget     bool  // the budget has no space for that revision
}

// readEvents reads events that the hub holds. It copies them: a pointer into the hub's slice would keep all of it in
// memory for as long as the client does not read.
func (r *windowRead) readEvents(events []Event) {
	for _, e := range events {
		matches, previous := r.match(e.Key, e.Revision, e.Deleted)
		if !r.next(e.Revision, matches) {
			return
		}
		if !previous {
			e.before, e.beforeBytes, e.load = nil, 0, nil
		}
		if matches > 0 && r.charge(e.Key, e.bytes(true)) {
			r.events = append(r.events, e)
		}
	}
}

// readStore reads the events of the unsynced watcher from the store.
func (r *windowRead) readStore(from int64) error {
	if !r.hub.readers.Acquire(r.abandoned) {
		return errAbandoned
	}
	defer r.hub.readers.Release()
	return r.hub.events(&r.only.selection, from, r.to, func(e *kv.Event) bool {
		matches, previous := r.match(e.Key, e.Now.ModRevision, e.Now.Version == 0)
		if !r.next(e.Now.ModRevision, matches) {
			return false
		}
		if matches > 0 && r.charge(e.Key, encodedBytes(e, previous)) {
			r.events = append(r.events, newEvent(e, previous))
		}
		// A first revision is measured to its end, so that the watcher does not read it again before it fits.
		return !r.overBudget || r.complete == 0 && !r.hub.neverFits(r.memory)
	})
}

// match returns how many watchers want an event, and whether one of these wants its previous value.
func (r *windowRead) match(key string, revision int64, deleted bool) (matches int, previous bool) {
	r.eachMatching(key, revision, deleted, func(w *watcher) { matches, previous = matches+1, previous || w.previous })
	return matches, previous
}

// eachMatching calls visit with the read's watchers that should receive an event.
func (r *windowRead) eachMatching(key string, revision int64, deleted bool, visit func(*watcher)) {
	if r.only != nil {
		if r.only.covers(key) && r.only.accepts(deleted) {
			visit(r.only)
		}
		return
	}
	r.synced.visit(key, func(w *watcher) {
		//mutant:true 1 watch-event-duplicated
		if revision >= w.next && w.accepts(deleted) {
			visit(w)
		}
	})
}

// next reports whether the read continues with an event of this revision, which that many watchers want.
func (r *windowRead) next(revision int64, matches int) bool {
	if revision > r.to {
		return false
	}
	r.first = cmp.Or(r.first, revision)
	if revision > max(r.first, r.revision) && r.isFull(matches > 0) {
		r.to = revision - 1
		return false
	}
	if matches == 0 {
		r.seen.events++
		return true
	}
	if revision != r.revision {
		r.revision, r.complete, r.completeMemory = revision, len(r.events), r.memory
	}
	r.seen.matches += matches
	return true
}

// isFull reports whether the read stops before an event. If possible it stops at a wanted one: a compaction up to there
// then does not cancel the watcher.
func (r *windowRead) isFull(wanted bool) bool {
	limit := r.hub.window
	if isInBackground := r.abandoned != nil; isInBackground {
		limit.bytes *= backgroundWindows
	}
	if !wanted {
		return r.seen.events >= limit.events
	}
	return r.seen.matches >= limit.matches || r.seen.bytes >= limit.bytes || !r.mayReadAhead(r.memory)
}

// charge charges the budget for an event of the given encoded size, and reports whether it fits.
func (r *windowRead) charge(key string, encoded int) bool {
	r.seen.bytes += encoded
	r.memory += memoryOf(key, encoded)
	if r.complete == 0 {
		r.overBudget = r.overBudget || !r.claimFirst(r.memory)
	} else {
		r.overBudget = r.overBudget || !r.claim(r.memory)
	}
	if r.overBudget { // the rest of the revision is only counted
		r.to = r.revision
	}
	return !r.overBudget
}

// finish drops a revision that did not fit. If that leaves no events, it returns the memory that the revision needs.
func (r *windowRead) finish() (needs int) {
	if !r.overBudget {
		return 0
	}
	clear(r.events[r.complete:])
	r.events, r.to = r.events[:r.complete], r.revision-1
	if r.complete > 0 {
		r.memory = r.completeMemory
		return 0
	}
	return r.memory
}
