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

// read looks for events. It returns false if there was nothing to look at.
func (s *Stream) read() bool {
	if s.late.ranges.len == 0 && len(s.waiting) > 0 {
		s.startLate()
	}
	// The late and the current watchers take turns, so that neither a long past nor a busy present holds the
	// others up.
	s.lateTurn = !s.lateTurn
	if s.lateTurn && len(s.arriving) > 0 {
		s.readLate()
		return true
	}
	if s.look() {
		s.readCurrent()
		return true
	}
	if len(s.arriving) > 0 {
		s.readLate()
		return true
	}
	return false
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
		s.current.at = s.until + 1
		return false
	}
	s.current.at = max(s.current.at, s.marked)
	s.marked = 0
	return s.current.at <= s.until
}

// readCurrent finds events for the current watchers.
func (s *Stream) readCurrent() {
	s.hub.mu.Lock()
	events, ok := s.hub.tail.since(s.current.at)
	s.hub.mu.Unlock()
	if !ok {
		s.readStore(&s.current, s.until)
		return
	}
	var read window
	last := s.current.at
	for i := range events {
		e := &events[i]
		if e.Revision > s.until {
			break
		}
		if e.Revision != last && read.reaches(s.hub.window) {
			s.current.at = e.Revision
			return
		}
		last = e.Revision
		read.events++
		if n := s.find(&s.current, e); n > 0 {
			read.told += n
			read.bytes += len(e.now) + len(e.before)
		}
	}
	s.current.at = s.until + 1
}

// find gives an event to the watchers of a group that want it, and returns how many do. Each gets a copy. A
// pointer into the tail would keep the whole tail in memory for as long as the client does not read.
func (s *Stream) find(g *group, e *Event) (n int) {
	g.ranges.visit(e.Key, func(w *watcher) {
		if !w.wants(e) {
			return
		}
		if len(w.events) == 0 {
			s.found = append(s.found, w)
		}
		w.events = append(w.events, *e)
		s.pending++
		n++
	})
	return n
}

// startLate makes the waiting watchers the late ones.
func (s *Stream) startLate() {
	s.arriving, s.waiting = s.waiting, nil
	s.late.at = s.arriving[0].next
	for _, w := range s.arriving {
		s.late.at = min(s.late.at, w.next)
		s.late.add(w)
	}
}

// readLate finds events for the late watchers. When they have arrived, it makes them current watchers. They have
// arrived when nothing is left to read for them, except events for which the hub marks the stream and which the
// current watchers have not read either.
func (s *Stream) readLate() {
	arrival := s.current.at
	for _, w := range s.arriving {
		arrival = max(arrival, w.entered+1)
	}
	if s.late.at < arrival {
		s.readStore(&s.late, arrival-1)
		return
	}
	for _, w := range s.arriving {
		s.late.ranges.remove(w.key, w.end, w.single, w)
		w.next = max(w.next, s.late.at)
		s.current.add(w)
	}
	s.arriving = nil
}

// readStore finds events for a group in the store, up to a revision, or as many as are enough for now.
func (s *Stream) readStore(g *group, to int64) {
	found := s.history[:0]
	var read window
	last, memory, fits := g.at, 0, true
	err := s.hub.history.Events(g.at, to, g.wantsPrevious, func(e *kv.Event) bool {
		revision := e.Now.ModRevision
		if revision != last && read.reaches(s.hub.window) {
			to = revision - 1
			return false
		}
		last = revision
		read.events++
		wanted := 0
		g.waitingFor(e, func(*watcher) { wanted++ })
		if wanted == 0 {
			return true
		}
		found = append(found, *e)
		if e = &found[len(found)-1]; !g.wantsPrevious(e.Key) {
			e.Before = kv.Version{}
		}
		read.told += wanted
		read.bytes += len(e.Now.Value) + len(e.Before.Value)
		memory += memoryOf(e, wanted)
		fits = s.claim(memory)
		return fits
	})
	if err != nil || !fits {
		s.history = nil // otherwise it would keep values alive
		switch {
		case errors.Is(err, kv.ErrCompacted):
			s.overtaken(g)
		case err != nil: // the store's disk has failed, and the member stops
			s.stalled = true
		default:
			s.shed(g, &found[len(found)-1], memory)
		}
		return
	}
	for i := range found {
		e := s.encoder.event(&found[i], s.previous > 0)
		s.find(g, &e)
	}
	clear(found) // otherwise it would keep values alive
	if s.history = found[:0]; g.at > to-int64(s.hub.window.events) {
		s.history = nil // nothing more to read for now, and there may be many streams
	}
	g.at = to + 1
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
}

// overtake ends a watcher that cannot be told what was before a revision.
func (s *Stream) overtake(w *watcher, revision int64) {
	s.end(w)
	w.overtaken = true
	s.notices = append(s.notices, Response{ID: w.id, Compacted: revision})
}

// waitingFor calls visit with the watchers of the group that wait for an event.
func (g *group) waitingFor(e *kv.Event, visit func(*watcher)) {
	kind := Event{Revision: e.Now.ModRevision, Deleted: e.Now.Version == 0}
	g.ranges.visit(e.Key, func(w *watcher) {
		if w.wants(&kind) {
			visit(w)
		}
	})
}

func (g *group) wantsPrevious(key string) (wanted bool) {
	g.ranges.visit(key, func(w *watcher) { wanted = wanted || w.previous })
	return wanted
}
