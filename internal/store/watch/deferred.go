package watch

import "slices"

// While previous values are being loaded, the stream defers the events of the watchers that want them. Those watchers
// are parked, and the others are served. A watcher whose deferred events take too much memory reads the store instead.

// deferral is a watcher's part of a batch.
type deferral struct {
	batch   *retainedBatch
	spans   []span
	pending int
}

// retainedBatch is a batch with deferred events. It stays charged to the stream.
type retainedBatch struct {
	events    []Event
	memory    int
	deferrals int
}

// awaitValues returns loadDone if a watcher's events can be encoded. After loadPending the stream is woken.
func (s *Stream) awaitValues(w *watcher, events []Event, spans []span) loadState {
	if !w.previous {
		return loadDone
	}
	// The last load is likely to finish last, which saves a wake-up for each of the others.
	for _, p := range slices.Backward(spans) {
		for i := p.to - 1; i >= p.from; i-- {
			if e := &events[i]; e.load != nil && w.covers(e.Key) && w.accepts(e.Deleted) {
				if state := s.subscribe(e.load); state != loadDone {
					return state
				}
			}
		}
	}
	return loadDone
}

// deferUnloaded defers the events of the new batch that cannot be sent yet.
func (s *Stream) deferUnloaded(memory int) {
	var retained *retainedBatch
	isFull := s.retained > 2*s.hub.window.bytes && (s.retained > retainedBytesMax || !s.mayReadAhead(s.retained))
	for _, w := range s.ready {
		isBehind := len(w.deferred) > 0
		//mutant:true 1 watch-event-overtakes-a-deferred-one
		//mutant:true 2 watch-event-sent-before-its-load
		if !isBehind && s.awaitValues(w, s.batch.events, w.spans) == loadDone {
			continue
		}
		d := deferral{spans: w.spans, pending: w.pending}
		s.pending -= w.pending
		w.spans, w.pending = nil, 0
		if isBehind && isFull {
			s.rewind(w, s.batch.events[d.spans[0].from].Revision)
			continue
		}
		if retained == nil {
			retained = &retainedBatch{events: s.batch.events, memory: memory}
			s.retained += memory
		}
		d.batch = retained
		retained.deferrals++
		s.deferredEvents += d.pending
		if w.deferred = append(w.deferred, d); !isBehind {
			w.parked = s.parked.PushBack(w)
			s.mayResume.Store(true) // a load may have failed already
		}
	}
}

// retainedBytesMax lets a stream defer a whole tail: memoryOf counts each event twice.
const retainedBytesMax = 2 * tailBytesMax

// resume takes up the oldest deferred events of a watcher whose loads have ended, and reports whether there is one.
func (s *Stream) resume() bool {
	if s.parked.Len() == 0 || !s.mayResume.Swap(false) || !s.resumeNext() {
		return false
	}
	s.mayResume.Store(true)
	return true
}

func (s *Stream) resumeNext() bool {
	for range s.parked.Len() {
		w := s.parked.Front().Value.(*watcher)
		s.parked.MoveToBack(w.parked)
		switch d := w.deferred[0]; s.awaitValues(w, d.batch.events, d.spans) {
		case loadDone:
			s.dropDeferred(w, 1)
			s.batch, s.ready, s.pending = batch{events: d.batch.events}, append(s.ready, w), d.pending
			w.spans, w.pending = d.spans, d.pending
			return true
		case loadFailed:
			s.dropDeferred(w, len(w.deferred))
			//mutant:skip watch-skips-the-events-of-a-failed-load
			s.rewind(w, d.batch.events[d.spans[0].from].Revision)
			return true
		}
	}
	return false
}

// dropDeferred removes the oldest n deferrals of a watcher.
func (s *Stream) dropDeferred(w *watcher, n int) {
	for _, d := range w.deferred[:n] {
		s.deferredEvents -= d.pending
		if d.batch.deferrals--; d.batch.deferrals == 0 {
			s.retained -= d.batch.memory
		}
	}
	clear(w.deferred[:n])
	if w.deferred = w.deferred[n:]; n > 0 && len(w.deferred) == 0 {
		s.parked.Remove(w.parked)
		w.deferred, w.parked = nil, nil
	}
}

// rewind makes a watcher read the store from a revision on, which the stream has already read for it.
func (s *Stream) rewind(w *watcher, revision int64) {
	s.hub.mu.Lock()
	w.tailFrom = s.hub.notified + 1 // or it would find the same events in the tail
	w.interest.synced.remove(w)
	//mutant:skip watch-rewound-watcher-evicted-again
	s.evicted = slices.DeleteFunc(s.evicted, func(e eviction) bool { return e.watcher == w })
	s.hub.mu.Unlock()
	if w.queued == nil {
		s.unsync([]eviction{{w, revision}})
	}
	w.next = revision
	s.setNeeds(w, 0)
}
