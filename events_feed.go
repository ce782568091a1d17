package balsa

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
)

// feed fans out the events of a host's groups to subscribers. It never blocks on them.
type feed struct {
	mu      sync.Mutex
	sources map[raft.GroupID]*source // those that have not stopped
	ofAll   []*subscriber            // to the events of every source
}

// source is a group whose events are published. Its fields after the first block are guarded by feed.mu.
type source struct {
	feed        *feed
	group       raft.GroupID
	status      func() Status
	leaderships sync.Map // the keys are *leadership

	subscribers []*subscriber // to the events of this source alone
	stopped     *Event        // the last event
}

func newFeed() *feed { return &feed{sources: map[raft.GroupID]*source{}} }

// join adds a source. Its earlier history is reflected in its status.
func (f *feed) join(s *source) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.stopped == nil {
		f.sources[s.group] = s
	}
	for _, to := range f.ofAll {
		to.begin(s)
	}
}

// notice publishes a notice of the host.
func (f *feed) notice(group raft.GroupID, n host.Notice) {
	f.send(group, Event{Kind: EventKind(n.Kind), Term: n.Term, Leader: n.Leader, Index: n.Index, Err: n.Err})
}

// groups returns the groups that have not stopped.
func (f *feed) groups() []raft.GroupID {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Keys(f.sources))
}

// send publishes an event of a group, unless that has stopped.
func (f *feed) send(group raft.GroupID, e Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s := f.sources[group]; s != nil {
		f.publish(s, e)
	}
}

// stop publishes the last event of a source.
func (f *feed) stop(s *source, why error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.sources[s.group] == s {
		delete(f.sources, s.group)
	}
	s.stopped = f.publish(s, Event{Kind: EventStopped, Err: why})
}

// publish sends an event to the subscribers, and returns it as sent. It is called with mu held.
func (f *feed) publish(s *source, e Event) *Event {
	e.At, e.Group = time.Now(), idOf(s.group)
	s.endLeaderships(e)
	for _, to := range s.subscribers {
		to.put(s, e)
	}
	for _, to := range f.ofAll {
		to.put(s, e)
	}
	return &e
}

// events returns the events of one source, or of all if s is nil: see Node.Events.
func (f *feed) events(ctx context.Context, s *source) iter.Seq2[Event, Status] {
	return func(yield func(Event, Status) bool) {
		to := f.subscribe(s)
		defer f.unsubscribe(s, to)
		for ctx.Err() == nil {
			next, ok := to.take()
			if !ok {
				select {
				case <-to.wake:
				case <-ctx.Done():
				}
				continue
			}
			// The status is read after the event was taken: what changes from then on has an event that is yet to come.
			e, status := next.Event, next.source.status()
			if e.Kind == EventNow || e.Kind == EventStopped {
				e.Term, e.Leader = status.Term, status.Leader
			}
			if !yield(e, status) || s != nil && e.Kind == EventStopped {
				return
			}
		}
	}
}

// subscribers returns where the subscribers to s are, or those to all sources if s is nil. It is called with mu held.
func (f *feed) subscribers(s *source) *[]*subscriber {
	if s == nil {
		return &f.ofAll
	}
	return &s.subscribers
}

func (f *feed) subscribe(s *source) *subscriber {
	to := &subscriber{wake: make(chan struct{}, 1), instead: map[*source]*overflow{}}
	f.mu.Lock()
	defer f.mu.Unlock()
	if s != nil {
		to.begin(s)
	} else {
		for _, s := range f.sources {
			to.begin(s)
		}
	}
	all := f.subscribers(s)
	*all = append(*all, to)
	return to
}

func (f *feed) unsubscribe(s *source, to *subscriber) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := f.subscribers(s)
	*all = slices.DeleteFunc(*all, func(o *subscriber) bool { return o == to })
}

// eventsMax bounds a subscriber's queue. In addition there is at most one overflow for each source.
const eventsMax = 256

// subscriber is a loop over events. If its queue overflows, the queued events are dropped, and each of their sources
// gets an EventNow, whose status reflects them. So a loop always catches up.
type subscriber struct {
	wake chan struct{} // has an element if something has come since the last look

	mu      sync.Mutex
	queue   []sourcedEvent
	instead map[*source]*overflow // Invariant: its keys are those in order, and none has events in queue
	order   []*source             // in which they get their EventNow, before all that is in queue
	last    *sourcedEvent         // comes before all
}

// sourcedEvent is an event with its source.
type sourcedEvent struct {
	Event
	source *source
}

// overflow is the dropped events that one EventNow replaces.
type overflow struct {
	events int
	last   *Event // if the source has stopped: it comes after the EventNow
}

// begin queues the first EventNow of a source.
func (s *subscriber) begin(of *source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop(of, of.stopped, 0)
	s.poke()
}

// put adds an event.
func (s *subscriber) put(of *source, e Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == eventsMax {
		for i := range s.queue {
			s.drop(s.queue[i].source, &s.queue[i].Event, 1)
		}
		s.queue = nil
	}
	if s.instead[of] != nil {
		s.drop(of, &e, 1)
	} else {
		s.queue = append(s.queue, sourcedEvent{e, of})
	}
	s.poke()
}

// drop counts dropped events of a source. e, unless it is nil, is the last of them.
func (s *subscriber) drop(of *source, e *Event, events int) {
	out := s.instead[of]
	if out == nil {
		out = &overflow{}
		s.instead[of] = out
		s.order = append(s.order, of)
	}
	if e != nil && e.Kind == EventStopped {
		out.last = e
		return
	}
	out.events += events
}

func (s *subscriber) poke() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// take returns the next event, if there is one.
func (s *subscriber) take() (next sourcedEvent, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.last != nil:
		next, s.last = *s.last, nil
	case len(s.order) > 0:
		of := s.order[0]
		out := s.instead[of]
		delete(s.instead, of)
		s.order = s.order[1:]
		next = sourcedEvent{Event{Kind: EventNow, At: time.Now(), Group: idOf(of.group), Missed: out.events}, of}
		if out.last != nil {
			next.At = out.last.At
			s.last = &sourcedEvent{*out.last, of}
		}
	case len(s.queue) > 0:
		next, s.queue = s.queue[0], s.queue[1:]
	default:
		return sourcedEvent{}, false
	}
	return next, true
}
