package node

import (
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/host/discovery"
	"github.com/balsa-raft/balsa/raft"
)

// feed fans out the events of a host's groups to subscribers. It never blocks on them.
type feed struct {
	// Set by OpenHost, for EventNotStarted.
	self    NodeID
	tracker *discovery.Tracker

	mu             sync.Mutex
	sources        map[raft.GroupID]*source // the groups that are running
	allSubscribers []*subscriber            // subscribers to every source
	announced      []raft.GroupID           // for later subscribers; sorted, and some may have been started since
}

// source is a group whose events are published. Its fields after the first block are guarded by feed.mu.
type source struct {
	feed        *feed
	group       raft.GroupID
	status      func() Status
	done        <-chan struct{} // Node.Done
	leaderships sync.Map        // the keys are *leadership

	subscribers []*subscriber // subscribers to this source only
	stopped     *Event        // the final event, once the source has stopped
}

func newFeed() *feed { return &feed{sources: map[raft.GroupID]*source{}} }

// addSource registers a source. Its earlier events are not replayed: its status reflects them.
func (f *feed) addSource(s *source) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.stopped == nil {
		f.sources[s.group] = s
	}
	for _, sub := range f.allSubscribers {
		sub.queueInitial(s)
	}
}

// publishNotice publishes a host notice as an event.
func (f *feed) publishNotice(group raft.GroupID, n host.Notice) {
	f.send(group, Event{Kind: EventKind(n.Kind), Term: n.Term, Leader: n.Leader, Index: n.Index, Err: n.Err})
}

// groups returns the groups that have not stopped.
func (f *feed) groups() []raft.GroupID {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Keys(f.sources))
}

// send publishes a group's event. It does nothing if the group has stopped.
func (f *feed) send(group raft.GroupID, e Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s := f.sources[group]; s != nil {
		f.publish(s, e)
	}
}

// stop publishes a source's final event, EventStopped.
func (f *feed) stop(s *source, cause error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.sources[s.group] == s {
		delete(f.sources, s.group)
	}
	s.stopped = f.publish(s, Event{Kind: EventStopped, Err: cause})
}

// publish sends an event to the subscribers, and returns it as sent. It is called with mu held.
func (f *feed) publish(s *source, e Event) *Event {
	e.At, e.Group = time.Now(), idOf(s.group)
	s.cancelLeaderships(e)
	for _, sub := range s.subscribers {
		sub.put(s, e)
	}
	for _, sub := range f.allSubscribers {
		sub.put(s, e)
	}
	return &e
}

// events returns the events of one source, or of all if s is nil: see Node.Events.
func (f *feed) events(ctx context.Context, s *source) iter.Seq2[Event, Status] {
	return func(yield func(Event, Status) bool) {
		sub := f.subscribe(s)
		defer f.unsubscribe(s, sub)
		for announces := false; ctx.Err() == nil; announces = !announces { // alternate, so that neither kind starves
			e, status, ok := f.next(sub, announces)
			if !ok {
				e, status, ok = f.next(sub, !announces)
			}
			if !ok {
				select {
				case <-sub.wake:
				case <-ctx.Done():
				}
				continue
			}
			if !yield(e, status) || s != nil && e.Kind == EventStopped {
				return
			}
		}
	}
}

// next returns a subscriber's next announcement, or its next event from a source, if there is one.
func (f *feed) next(sub *subscriber, announcement bool) (_ Event, _ Status, ok bool) {
	if announcement {
		return f.nextAnnouncement(sub)
	}
	next, ok := sub.take()
	if !ok {
		return Event{}, Status{}, false
	}
	if next.Kind == EventStopped { // a program may exit at this event, so its cause must be in the log
		<-next.source.done
	}
	// Read the status after dequeuing the event, so that every later change is still followed by an event.
	e, status := next.Event, next.source.status()
	if e.Kind == EventResync || e.Kind == EventStopped {
		e.Term, e.Leader = status.Term, status.Leader
	}
	return e, status, true
}

// subscribers returns the subscriber list of s, or the list for all sources if s is nil. It is called with mu held.
func (f *feed) subscribers(s *source) *[]*subscriber {
	if s == nil {
		return &f.allSubscribers
	}
	return &s.subscribers
}

func (f *feed) subscribe(s *source) *subscriber {
	sub := &subscriber{wake: make(chan struct{}, 1), overflows: map[*source]*overflow{}}
	sub.announcements.queued = map[raft.GroupID]bool{}
	f.mu.Lock()
	defer f.mu.Unlock()
	if s != nil {
		sub.queueInitial(s)
	} else {
		for _, s := range f.sources {
			sub.queueInitial(s)
		}
		sub.announce(f.announced)
	}
	all := f.subscribers(s)
	*all = append(*all, sub)
	return sub
}

func (f *feed) unsubscribe(s *source, sub *subscriber) {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := f.subscribers(s)
	*all = slices.DeleteFunc(*all, func(o *subscriber) bool { return o == sub })
}

// eventsMax bounds a subscriber's queue. In addition there is at most one overflow for each source.
const eventsMax = 256

// subscriber is the queue of one Events loop. If it overflows, the queued events are dropped, and each of their sources
// gets an EventResync, whose status reflects them. So a loop always catches up.
type subscriber struct {
	wake chan struct{} // capacity 1: signals that an event was queued

	mu        sync.Mutex
	queue     []sourcedEvent
	overflows map[*source]*overflow // invariant: its keys are those in order, and none has events in queue
	order     []*source             // sources that are due an EventResync; served before queue
	final     *sourcedEvent         // a pending EventStopped; served first

	announcements announcements
}

// sourcedEvent is an event with its source.
type sourcedEvent struct {
	Event
	source *source
}

// overflow summarizes the dropped events that one EventResync replaces.
type overflow struct {
	events int
	final  *Event // the EventStopped, if any; delivered after the EventResync
}

// queueInitial queues a source's initial EventResync.
func (s *subscriber) queueInitial(src *source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.drop(src, src.stopped, 0)
	s.signal()
}

// put queues an event. If the queue is full, it first drops all queued events.
func (s *subscriber) put(src *source, e Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == eventsMax {
		for i := range s.queue {
			s.drop(s.queue[i].source, &s.queue[i].Event, 1)
		}
		s.queue = nil
	}
	if s.overflows[src] != nil {
		s.drop(src, &e, 1)
	} else {
		s.queue = append(s.queue, sourcedEvent{e, src})
	}
	s.signal()
}

// drop records that events from src were dropped. e, if not nil, is the last of them.
func (s *subscriber) drop(src *source, e *Event, events int) {
	out := s.overflows[src]
	if out == nil {
		out = &overflow{}
		s.overflows[src] = out
		s.order = append(s.order, src)
	}
	if e != nil && e.Kind == EventStopped {
		out.final = e
		return
	}
	out.events += events
}

func (s *subscriber) signal() {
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
	case s.final != nil:
		next, s.final = *s.final, nil
	case len(s.order) > 0:
		src := s.order[0]
		out := s.overflows[src]
		delete(s.overflows, src)
		s.order = s.order[1:]
		next = sourcedEvent{Event{Kind: EventResync, At: time.Now(), Group: idOf(src.group), Missed: out.events}, src}
		if out.final != nil {
			next.At = out.final.At
			s.final = &sourcedEvent{*out.final, src}
		}
	case len(s.queue) > 0:
		next, s.queue = s.queue[0], s.queue[1:]
	default:
		return sourcedEvent{}, false
	}
	return next, true
}
