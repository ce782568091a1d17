package watch

import (
	"errors"

	"github.com/balsa-raft/balsa/kv"
)

// window limits how much is read before the events found are delivered. A single revision is always read as a whole,
// even if it exceeds a limit.
type window struct {
	events  int // how many events are looked at
	matches int // how many are found, counted for each watcher
	bytes   int // how many bytes the found ones have
}

// A client that stops reading keeps this much in memory, and one response.
var windowDefault = window{events: 4 << 10, matches: 4 << 10, bytes: 256 << 10}

func (w window) reaches(most window) bool {
	return w.events >= most.events || w.matches >= most.matches || w.bytes >= most.bytes
}

// read looks for events. It returns false if there was nothing to look at, or no memory for it.
func (s *Stream) read() bool {
	if s.late.ranges.len == 0 && len(s.waiting) > 0 {
		s.startLate()
	}
	// The late and the current watchers take turns, so that neither a long past nor a busy present holds the
	// others up.
	if s.lateTurn = !s.lateTurn; s.lateTurn {
		return s.readLate() || s.readCurrent()
	}
	return s.readCurrent() || s.readLate()
}

// look asks the hub whether there is something for the current watchers.
func (s *Stream) look() bool {
	if s.current.at <= s.until {
		return true
	}
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.until = s.hub.notified
	if s.marked == 0 {
		s.current.at, s.reading = s.until+1, 0
		return false
	}
	s.current.at = max(s.current.at, s.marked)
	s.marked, s.reading = 0, s.current.at
	return s.current.at <= s.until
}

// readCurrent finds events for the current watchers, and returns as read does.
func (s *Stream) readCurrent() bool {
	if !s.look() || !s.claimFirst(s.current.needs) {
		return false
	}
	s.hub.mu.Lock()
	events, ok := s.hub.tail.since(s.current.at)
	s.reading = s.current.at
	s.hub.mu.Unlock()
	if ok {
		s.readEvents(&s.current, events, s.until)
	} else {
		s.readStore(&s.current, s.until)
	}
	return true
}

// reading is one read of a group, from the tail or from the store.
type reading struct {
	*Stream
	group  *group
	to     int64   // the last revision to read; it is lowered when the read has enough
	events []Event // that watchers want
	seen   window
	memory int // what the events take

	revision int64 // of the last event that was looked at
	whole    int   // how many of the events are of earlier revisions
	short    bool  // the budget has no space for that revision
}

// next reports whether the read goes on with an event of this revision.
func (r *reading) next(revision int64) bool {
	if revision != r.revision {
		if revision > r.to || r.seen.reaches(r.hub.window) || !r.mayReadAhead(r.memory) {
			r.to = min(r.to, revision-1)
			return false
		}
		r.revision, r.whole = revision, len(r.events)
	}
	r.seen.events++
	return true
}

// wanted reports whether any watcher wants the event, and whether one of these wants its previous value.
func (r *reading) wanted(key string, deleted bool) (wanted, previous bool) {
	r.group.waitingFor(key, r.revision, deleted, func(w *watcher) {
		r.seen.matches++
		wanted, previous = true, previous || w.previous
	})
	return wanted, previous
}

// charge reports whether an event of so many encoded bytes fits.
func (r *reading) charge(key string, encoded int) bool {
	r.seen.bytes += encoded
	r.memory += memoryOf(key, encoded)
	if r.whole == 0 {
		r.short = r.short || !r.claimFirst(r.memory)
	} else {
		r.short = r.short || !r.claim(r.memory)
	}
	return !r.short
}

// finish gives the watchers the whole revisions that were read. It returns false if not even the first one has fit.
func (r *reading) finish() bool {
	g := r.group
	if r.short {
		if r.whole == 0 {
			g.at = r.revision
			return false
		}
		clear(r.events[r.whole:])
		r.events, r.to = r.events[:r.whole], r.revision-1
	}
	r.assign(g, r.events)
	if len(g.deferred) == 0 {
		g.at = r.to + 1
	} else {
		for _, w := range r.found {
			w.next = r.to + 1 // the revision is read again, for the deferred watchers
		}
	}
	g.resume()
	return true
}

// readEvents finds events for a group among those that the hub has, up to a revision. It copies them: a pointer into
// the hub's would keep all of them in memory for as long as the client does not read.
func (s *Stream) readEvents(g *group, events []Event, to int64) {
	r := reading{Stream: s, group: g, to: to}
	for i := 0; i < len(events) && r.next(events[i].Revision); i++ {
		e := events[i]
		wanted, previous := r.wanted(e.Key, e.Deleted)
		if !previous {
			e.before, e.beforeBytes = nil, 0
		}
		if wanted && r.charge(e.Key, e.bytes(true)) {
			r.events = append(r.events, e)
		}
		if r.short { // the rest of the revision is only counted
			r.to = r.revision
		}
	}
	if !r.finish() {
		g.needs = r.memory
	}
}

// startLate makes the waiting watchers the late ones.
func (s *Stream) startLate() {
	s.arriving, s.waiting = s.waiting, nil
	s.late.at, s.late.stride = s.arriving[0].next, 0
	for _, w := range s.arriving {
		s.late.at = min(s.late.at, w.next)
		s.late.add(w)
	}
}

// readLate finds events for the late watchers. When they have arrived, it makes them current watchers. They have
// arrived when nothing is left to read for them, except events for which the hub marks the stream and which the
// current watchers have not read either. It returns as read does.
func (s *Stream) readLate() bool {
	if len(s.arriving) == 0 || !s.claimFirst(s.late.needs) {
		return false
	}
	arrival := s.current.at
	for _, w := range s.arriving {
		arrival = max(arrival, w.entered+1)
	}
	if s.late.at < arrival {
		s.readShared(arrival - 1)
		return true
	}
	for _, w := range s.arriving {
		s.late.ranges.remove(w.key, w.end, w.single, w)
		//mutant:skip watch-event-duplicated
		w.next = max(w.next, s.late.at)
		s.current.add(w)
	}
	s.arriving = nil
	return true
}

// readStore finds events for a group in the store, up to a revision, or as many as are enough for now. It reports
// whether they are the stream's batch.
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
	r := reading{Stream: s, group: g, to: to}
	err := s.events(g, to, func(e *kv.Event) bool {
		if !r.next(e.Now.ModRevision) {
			return false
		}
		wanted, previous := r.wanted(e.Key, e.Now.Version == 0)
		if wanted && r.charge(e.Key, encodedBytes(e, previous)) {
			r.events = append(r.events, newEvent(e, previous))
		}
		return !r.short
	})
	if err == nil {
		if found = r.finish(); !found {
			err = s.plan(g)
		}
		if g.stride *= 2; r.short || r.to < to {
			g.stride = max(1, g.at-from)
		}
	}
	switch {
	case errors.Is(err, kv.ErrCompacted):
		s.overtaken(g)
	case err != nil: // the store's disk has failed, and the member stops
		s.unreadable = true
	}
	return found
}

// overtaken ends the watchers of a group for which a compaction may have forgotten some events.
func (s *Stream) overtaken(g *group) {
	_, compacted := s.hub.history.Revision()
	for _, id := range s.ids() {
		if w := s.watchers[id]; w.in == g && max(w.next, g.at) < compacted {
			s.overtake(w, compacted)
		}
	}
	g.at = max(g.at, compacted)
	g.resume()
}

// overtake ends a watcher that cannot receive the events before a revision.
func (s *Stream) overtake(w *watcher, revision int64) {
	s.end(w)
	w.overtaken = true
	s.notices = append(s.notices, Response{ID: w.id, Compacted: revision})
}

// waitingFor calls visit with the watchers of the group that wait for an event.
func (g *group) waitingFor(key string, revision int64, deleted bool, visit func(*watcher)) {
	g.ranges.visit(key, func(w *watcher) {
		if revision >= w.next && w.accepts(deleted) && !w.deferred {
			visit(w)
		}
	})
}

// events is History.Events for a group, from where it is.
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
