package watch

// batch holds the events that a stream has read and not yet sent. All its watchers share them: each stores only the
// indexes of its own events. A batch is never reused, because responses point into it.
type batch struct {
	events []Event
	spans  int // total number of spans of all watchers
}

// span is the part [from, to) of a batch.
type span struct{ from, to int }

// assign makes the events the stream's batch, and queues the watchers that want some of them.
func (s *Stream) assign(r *windowRead) {
	s.batch = batch{events: r.events}
	for i := range r.events {
		e := &r.events[i]
		r.eachMatching(e.Key, e.Revision, e.Deleted, func(w *watcher) { s.include(w, i) })
	}
	s.deferUnloaded(r.memory)
}

// include adds an event of the batch to a watcher's spans. Once there are too many spans, it extends the watcher's last
// one, even over unwanted events. Otherwise one revision could need memory for watchers times events spans.
func (s *Stream) include(w *watcher, i int) {
	last := len(w.spans) - 1
	if last < 0 {
		s.ready = append(s.ready, w)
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

// unpack expands a watcher's spans into its events. Only the watcher that is being served has them expanded.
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
		w.spans = nil // otherwise each watcher would retain its peak capacity
	}
}
