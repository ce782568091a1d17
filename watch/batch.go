package watch

// batch is the events that a stream has read and not sent yet. All its watchers share them: a watcher has only the
// positions of its own. A batch is never reused, because responses point into it.
type batch struct {
	events []Event
	spans  int // how many spans the watchers have in all
}

// span is the part [from, to) of a batch.
type span struct{ from, to int }

// assign makes the events the stream's batch, and queues the watchers of the group that want some of them.
func (s *Stream) assign(g *group, events []Event) {
	s.batch = batch{events: events}
	for i := range events {
		e := &events[i]
		g.waitingFor(e.Key, e.Revision, e.Deleted, func(w *watcher) { s.include(w, i) })
	}
}

// include adds an event of the batch to a watcher's spans. Once there are too many, the last span of a watcher grows
// over events that it does not want. Otherwise the spans of one revision would take watchers times events of memory.
func (s *Stream) include(w *watcher, i int) {
	last := len(w.spans) - 1
	if last < 0 {
		s.found = append(s.found, w)
	}
	if last >= 0 && (w.spans[last].to == i || s.batch.spans >= s.hub.window.matches) {
		w.spans[last].to = i + 1
	} else {
		w.spans = append(w.spans, span{i, i + 1})
		s.batch.spans++
	}
	w.pending++
	s.pending++
}

// unpack turns a watcher's spans into its events. Only the watcher whose turn it is has them.
func (s *Stream) unpack(w *watcher) {
	if first := w.spans[0]; len(w.spans) == 1 && first.to-first.from == w.pending {
		w.events = s.batch.events[first.from:first.to]
	} else {
		w.events = make([]Event, 0, w.pending)
		for _, p := range w.spans {
			for i := p.from; i < p.to; i++ {
				if e := &s.batch.events[i]; w.covers(e.Key) && w.accepts(e.Deleted) {
					w.events = append(w.events, *e)
				}
			}
		}
	}
	if w.spans = w.spans[:0]; cap(w.spans) > 1 {
		w.spans = nil // each watcher would keep the most that it has ever needed
	}
}
