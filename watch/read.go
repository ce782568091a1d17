package watch

import (
	"errors"

	"github.com/balsa-raft/balsa/kv"
)

// window limits how much is read before the events found are told. A single revision is always read as a whole,
// even if it exceeds a limit.
type window struct {
	events int // how many events are looked at
	told   int // how many are found, counted for each watcher
	bytes  int // how many bytes the found ones have
}

// A client that stops reading keeps this much in memory, and one response.
var windowDefault = window{events: 4 << 10, told: 4 << 10, bytes: 256 << 10}

func (w window) reaches(most window) bool {
	return w.events >= most.events || w.told >= most.told || w.bytes >= most.bytes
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
	s.until = s.hub.told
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
		s.readTail(events)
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
	short    bool  // the budget has no room for that revision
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
		r.seen.told++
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

// readTail finds events for the current watchers in the hub's tail. It copies them: a pointer into the tail would keep
// all of it in memory for as long as the client does not read.
func (s *Stream) readTail(events []Event) {
	r := reading{Stream: s, group: &s.current, to: s.until}
	for i := 0; i < len(events) && r.next(events[i].Revision); i++ {
		e := events[i]
		wanted, previous := r.wanted(e.Key, e.Deleted)
		if !previous {
			e.before = nil
		}
		if wanted && r.charge(e.Key, len(e.now)+len(e.before)) {
			r.events = append(r.events, e)
		}
		if r.short { // the rest of the revision is only counted
			r.to = r.revision
		}
	}
	if !r.finish() {
		s.current.needs = r.memory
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
		s.readStore(&s.late, arrival-1)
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

// encodeLaterBytes is from which size on an event is encoded after the read. The store may hold its lock during a read,
// so writes would wait for the copy.
const encodeLaterBytes = 4 << 10

// readStore finds events for a group in the store, up to a revision, or as many as are enough for now.
func (s *Stream) readStore(g *group, to int64) {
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
	var later []func()
	err := s.hub.events(g.at, to, s.wantsPrevious(g), func(e *kv.Event) bool {
		if !r.next(e.Now.ModRevision) {
			return false
		}
		wanted, previous := r.wanted(e.Key, e.Now.Version == 0)
		switch bytes := encodedBytes(e, previous); {
		case !wanted || !r.charge(e.Key, bytes):
		case bytes < encodeLaterBytes:
			r.events = append(r.events, encode(e, previous))
		default:
			i, kept := len(r.events), *e
			r.events = append(r.events, Event{})
			later = append(later, func() {
				if !r.short || i < r.whole {
					r.events[i] = encode(&kept, previous)
				}
			})
		}
		return !r.short
	})
	if err == nil {
		for _, encode := range later {
			encode()
		}
		if !r.finish() {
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

// overtake ends a watcher that cannot be told what was before a revision.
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

// wantsPrevious returns for which keys the store has to read the previous value.
func (s *Stream) wantsPrevious(g *group) kv.Previous {
	return func(key string) (wanted bool) {
		if s.previous > 0 {
			g.ranges.visit(key, func(w *watcher) { wanted = wanted || w.previous && !w.deferred })
		}
		return wanted
	}
}
