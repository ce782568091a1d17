package watch

import (
	"errors"

	"github.com/balsa-raft/balsa/kv"
)

// window limits how much is read before the events found are delivered. A single revision is always read as a whole,
// even if it exceeds a limit.
type window struct {
	events  int // events examined
	matches int // matches, counted once per watcher
	bytes   int // encoded size of the matching events
}

// A client that stops reading retains one window in memory, plus one response.
var windowDefault = window{events: 4 << 10, matches: 4 << 10, bytes: 256 << 10}

func (w window) reaches(limit window) bool {
	return w.events >= limit.events || w.matches >= limit.matches || w.bytes >= limit.bytes
}

// read reads the next events. It returns false if there was nothing to read, or no memory for it.
func (s *Stream) read() bool {
	if s.unsynced.ranges.len == 0 && len(s.waiting) > 0 {
		s.startCatchUp()
	}
	// The unsynced and the synced watchers alternate, so that neither a long catch-up nor a high write rate starves the
	// other group.
	if s.unsyncedTurn = !s.unsyncedTurn; s.unsyncedTurn {
		return s.readUnsynced() || s.readSynced()
	}
	return s.readSynced() || s.readUnsynced()
}

// poll checks with the hub whether the synced watchers may have unread events.
func (s *Stream) poll() bool {
	if s.synced.at <= s.until {
		return true
	}
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.until = s.hub.notified
	if s.marked == 0 {
		s.synced.at, s.reading = s.until+1, 0
		return false
	}
	s.synced.at = max(s.synced.at, s.marked)
	s.marked, s.reading = 0, s.synced.at
	return s.synced.at <= s.until
}

// readSynced reads events for the synced watchers. Its result is that of read.
func (s *Stream) readSynced() bool {
	if !s.poll() || !s.claimFirst(s.synced.needs) {
		return false
	}
	s.hub.mu.Lock()
	events, ok := s.hub.tail.since(s.synced.at)
	s.reading = s.synced.at
	s.hub.mu.Unlock()
	if ok {
		s.readEvents(&s.synced, events, s.until)
	} else {
		s.readStore(&s.synced, s.until)
	}
	return true
}

// groupRead is one read of a group, from the tail or from the store.
type groupRead struct {
	*Stream
	group  *group
	to     int64   // the last revision to read; it is lowered when the read has enough
	events []Event // that watchers want
	seen   window
	memory int // what the events take

	revision   int64 // of the last event examined
	complete   int   // how many of the events belong to earlier, complete revisions
	overBudget bool  // the budget has no space for that revision
}

// next reports whether the read continues with an event of this revision.
func (r *groupRead) next(revision int64) bool {
	if revision != r.revision {
		if revision > r.to || r.seen.reaches(r.hub.window) || !r.mayReadAhead(r.memory) {
			r.to = min(r.to, revision-1)
			return false
		}
		r.revision, r.complete = revision, len(r.events)
	}
	r.seen.events++
	return true
}

// wanted reports whether any watcher wants the event, and whether one of these wants its previous value.
func (r *groupRead) wanted(key string, deleted bool) (wanted, previous bool) {
	r.group.eachMatching(key, r.revision, deleted, func(w *watcher) {
		r.seen.matches++
		wanted, previous = true, previous || w.previous
	})
	return wanted, previous
}

// charge charges the budget for an event of the given encoded size, and reports whether it fits.
func (r *groupRead) charge(key string, encoded int) bool {
	r.seen.bytes += encoded
	r.memory += memoryOf(key, encoded)
	if r.complete == 0 {
		r.overBudget = r.overBudget || !r.claimFirst(r.memory)
	} else {
		r.overBudget = r.overBudget || !r.claim(r.memory)
	}
	return !r.overBudget
}

// finish assigns the complete revisions that were read to the watchers. It returns false if not even the first one fit.
func (r *groupRead) finish() bool {
	g := r.group
	if r.overBudget {
		if r.complete == 0 {
			g.at = r.revision
			return false
		}
		clear(r.events[r.complete:])
		r.events, r.to = r.events[:r.complete], r.revision-1
	}
	r.assign(g, r.events)
	if len(g.deferred) == 0 {
		g.at = r.to + 1
	} else {
		for _, w := range r.ready {
			w.next = r.to + 1 // the revision is read again, for the deferred watchers
		}
	}
	g.resume()
	return true
}

// readEvents reads a group's events, up to a revision, from events that the hub holds. It copies them: a pointer into
// the hub's slice would keep all of it in memory for as long as the client does not read.
func (s *Stream) readEvents(g *group, events []Event, to int64) {
	r := groupRead{Stream: s, group: g, to: to}
	for i := 0; i < len(events) && r.next(events[i].Revision); i++ {
		e := events[i]
		wanted, previous := r.wanted(e.Key, e.Deleted)
		if !previous {
			e.before, e.beforeBytes = nil, 0
		}
		if wanted && r.charge(e.Key, e.bytes(true)) {
			r.events = append(r.events, e)
		}
		if r.overBudget { // the rest of the revision is only counted
			r.to = r.revision
		}
	}
	if !r.finish() {
		g.needs = r.memory
	}
}

// startCatchUp moves the waiting watchers into the unsynced group.
func (s *Stream) startCatchUp() {
	s.catchingUp, s.waiting = s.waiting, nil
	s.unsynced.at, s.unsynced.stride = s.catchingUp[0].next, 0
	for _, w := range s.catchingUp {
		s.unsynced.at = min(s.unsynced.at, w.next)
		s.unsynced.add(w)
	}
}

// readUnsynced reads events for the unsynced watchers, and moves them to the synced group once they have caught up.
// They have caught up when their only unread events are those for which the hub marks the stream, and which the synced
// watchers have not read either. Its result is that of read.
func (s *Stream) readUnsynced() bool {
	if len(s.catchingUp) == 0 || !s.claimFirst(s.unsynced.needs) {
		return false
	}
	target := s.synced.at
	for _, w := range s.catchingUp {
		target = max(target, w.registered+1)
	}
	if s.unsynced.at < target {
		s.readShared(target - 1)
		return true
	}
	for _, w := range s.catchingUp {
		s.unsynced.ranges.remove(w.key, w.end, w.single, w)
		//mutant:skip watch-event-duplicated
		w.next = max(w.next, s.unsynced.at)
		s.synced.add(w)
	}
	s.catchingUp = nil
	return true
}

// readStore reads a group's events from the store, up to a revision or until the window is full. It reports whether
// they became the stream's batch.
func (s *Stream) readStore(g *group, to int64) (found bool) {
	from := g.at
	switch {
	case g.needs > 0:
		to, g.stride = from, 1
	case g.stride > 0 && g.stride <= to-from:
		to = from + g.stride - 1
	default:
		g.stride = 0
	}
	r := groupRead{Stream: s, group: g, to: to}
	err := s.events(g, to, func(e *kv.Event) bool {
		if !r.next(e.Now.ModRevision) {
			return false
		}
		wanted, previous := r.wanted(e.Key, e.Now.Version == 0)
		if wanted && r.charge(e.Key, encodedBytes(e, previous)) {
			r.events = append(r.events, newEvent(e, previous))
		}
		return !r.overBudget
	})
	if err == nil {
		if found = r.finish(); !found {
			err = s.plan(g)
		}
		if g.stride *= 2; r.overBudget || r.to < to {
			g.stride = max(1, g.at-from)
		}
	}
	switch {
	case errors.Is(err, kv.ErrCompacted):
		s.cancelCompacted(g)
	case err != nil: // the store's disk has failed, and the member stops
		s.unreadable = true
	}
	return found
}

// cancelCompacted cancels the watchers of a group whose unread events a compaction may have discarded.
func (s *Stream) cancelCompacted(g *group) {
	_, compacted := s.hub.history.Revision()
	for _, id := range s.ids() {
		if w := s.watchers[id]; w.group == g && max(w.next, g.at) < compacted {
			s.cancelAt(w, compacted)
		}
	}
	g.at = max(g.at, compacted)
	g.resume()
}

// cancelAt cancels a watcher that cannot receive the events before a revision, and queues its compaction notice.
func (s *Stream) cancelAt(w *watcher, revision int64) {
	s.stop(w)
	w.compacted = true
	s.notices = append(s.notices, Response{ID: w.id, Compacted: revision})
}

// eachMatching calls visit with the group's watchers that should receive an event.
func (g *group) eachMatching(key string, revision int64, deleted bool, visit func(*watcher)) {
	g.ranges.visit(key, func(w *watcher) {
		if revision >= w.next && w.accepts(deleted) && !w.deferred {
			visit(w)
		}
	})
}

// events calls History.Events for a group, starting at the group's cursor.
func (s *Stream) events(g *group, to int64, visit func(*kv.Event) bool) error {
	s.hub.readers <- struct{}{}
	defer func() { <-s.hub.readers }()
	previous := func(key string) bool { return s.previous > 0 && g.wants(key, true) }
	if store, ok := s.hub.history.(*kv.Store); ok { // not an interface, which would bypass a wrapper that embeds it
		return store.EventsOf(func(key string) bool { return g.wants(key, false) }, g.at, to, previous, visit)
	}
	return s.hub.history.Events(g.at, to, previous, visit)
}

// wants reports whether a watcher of the group wants the key, or with previous its previous value.
func (g *group) wants(key string, previous bool) (wanted bool) {
	g.ranges.visit(key, func(w *watcher) { wanted = wanted || !w.deferred && (w.previous || !previous) })
	return wanted
}
