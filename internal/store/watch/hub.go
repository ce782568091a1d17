package watch

import (
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/base/semaphore"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Store is what a watch needs from a store. *kv.Store implements it.
type Store interface {
	// Revision returns the newest revision, and the revision of the last compaction, -1 if there was none.
	Revision() (current, compacted int64)
	// EventsIn calls visit with the changes of the keys [key, end) in a range of revisions, or fails with
	// kv.ErrCompacted. It may visit events of other keys too.
	EventsIn(key, end string, from, to int64, previous kv.Previous, visit func(*kv.Event) bool) error
	// Follow returns a cursor over new changes.
	Follow() kv.Follower
}

const (
	// tailBytesMax bounds the newest events that the hub keeps for streams that have not read them yet. They are also
	// limited to a quarter of the budget's capacity.
	tailBytesMax = 8 << 20
	// A read of the store allocates before the stream can charge for it. So one stream may read for each readerBytes of
	// the budget, within these bounds.
	readersMin, readersMax, readerBytes = 4, 16, 32 << 20
	// freshCapMax is the largest capacity of Hub.fresh that is kept for reuse.
	freshCapMax = 4096
)

// Hub tracks which streams watch which keys, and notifies them. A store has one hub. It is safe for concurrent use.
type Hub struct {
	published atomic.Int64 // notified, as of the last complete advance

	history  Store
	window   window
	floors   floors
	budget   Budget              // nil: unlimited
	claimed  atomic.Int64        // bytes that all streams have taken from the budget
	borrowed atomic.Int64        // bytes that they have taken from floors.reserve
	readers  semaphore.Semaphore // for reads of the store

	firstLoads, extraLoads semaphore.Semaphore // see loadsMax
	// background starts a function concurrently. If it is nil, the caller of Advance or Next reads the store itself.
	background func(func())

	mu         sync.Mutex
	follower   kv.Follower
	callbacks  callbacks
	notified   int64 // the streams are marked for all events up to this revision
	interests  ranges[*interest]
	streams    map[*Stream]int // streams with watchers, and how many each has
	previous   int             // how many watchers want previous values
	tail       tail
	shared     sharedWindows
	fresh      []freshEvent // the watched events that the current Advance has found
	freshBytes int          // their size; beyond tail.max they are evicted, and watchers read them from the store

	queues       map[keyRange]*loadQueue // those with unfinished loads
	loadingBytes int                     // of these loads

	counters counters
}

// callbacks are the hub's methods that its follower calls. They are bound once, or each advance would allocate them,
// and Create advances for each watcher.
type callbacks struct {
	previous    kv.Previous
	visit       func(*kv.Event)
	visitLazily func(e *kv.Event, unreadBytes int)
}

// freshEvent is an event from the store.
type freshEvent struct {
	kv.Event
	unreadBytes int       // the length of its previous value, if that has to be loaded
	loadFor     *keyRange // the narrowest range that wants it; nil if it needs no load
}

// NewHub returns a hub for the store.
func NewHub(h Store) *Hub {
	f := h.Follow()
	notified, _ := f.Next(nil, nil)
	hub := &Hub{
		history: h, window: windowDefault, floors: floorsDefault, follower: f, notified: notified,
		streams: map[*Stream]int{}, readers: semaphore.New(readersMin),
		firstLoads: semaphore.New(loadsMax), extraLoads: semaphore.New(loadsMax),
		queues: map[keyRange]*loadQueue{}, tail: tail{max: tailBytesMax},
	}
	hub.callbacks = callbacks{hub.wantsPrevious, func(e *kv.Event) { hub.dispatch(e, 0) }, hub.dispatch}
	for i := range hub.shared.fillLocks {
		hub.shared.fillLocks[i] = semaphore.New(1)
	}
	return hub
}

// Advance notifies the streams of new changes in the store. Call it when the store has changed.
func (h *Hub) Advance() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.advance()
}

// Notified returns the revision up to which the streams have been woken for their events. It takes no lock, because a
// hub that has fallen behind holds that while it reads the disk.
func (h *Hub) Notified() int64 { return h.published.Load() }

func (h *Hub) advance() {
	before := h.notified
	if h.budget != nil {
		h.tail.max = int(min(tailBytesMax, max(h.floors.tail, h.budget.Capacity()/4)))
	}
	if h.counters.slow.Load() == 0 {
		h.shared.all, h.shared.bytes = nil, 0
	}
	notified, pin, err := h.follow()
	if pin != nil {
		defer pin.release()
	}
	h.notified = notified
	switch {
	case notified == before:
	case err != nil: // the store was restored: each watcher has to find out what it has missed
		h.evictAll()
		h.interests.each(func(i *interest) {
			i.stream.mark(before + 1)
			//mutant:replace before+1 notified watch-resumes-after-the-restore
			i.evict(before+1, notified)
		})
	case h.interests.len == 0:
		h.tail.clear()
	default:
		for i := range h.fresh {
			h.tail.add(h.fresh[i].convert(h.previous > 0))
		}
		if pin != nil {
			h.queueLoads(h.tail.events[len(h.tail.events)-len(h.fresh):], pin)
		}
		if h.tail.needsTrim(len(h.streams)) {
			h.trimTail()
		}
	}
	//mutant:earlier watch-restore-published-before-the-marks
	h.published.Store(notified) // after the marks, or a stream with unread events would count as idle
	clear(h.fresh)              // otherwise it would keep values alive
	if h.fresh, h.freshBytes = h.fresh[:0], 0; cap(h.fresh) > freshCapMax {
		h.fresh = nil
	}
}

// follow dispatches the new changes. If some lack their previous values, it returns a pin, which the caller releases.
func (h *Hub) follow() (revision int64, pin *sharedPin, err error) {
	if h.interests.len == 0 {
		revision, err = h.follower.Next(nil, nil) // skip the changes: no stream watches them
		return revision, nil, err
	}
	if h.background == nil {
		revision, err = h.follower.Next(h.callbacks.previous, h.callbacks.visit)
		return revision, nil, err
	}
	revision, values, err := h.follower.NextLazily(h.callbacks.previous, h.callbacks.visitLazily)
	if values != nil {
		pin = &sharedPin{PinnedValues: values}
		pin.users.Store(1)
	}
	return revision, pin, err
}

func (h *Hub) trimTail() {
	unread := h.firstUnread()
	needed := unread
	if h.background != nil && h.counters.slow.Load() > 0 {
		needed = 0 // an unsynced watcher needs what is written during its read of the store
	}
	h.evict(eventsSince(h.tail.trim(needed), unread))
}

// firstUnread returns the first revision that a stream may still read from the tail.
func (h *Hub) firstUnread() int64 {
	first := h.notified + 1
	for s := range h.streams {
		if s.unread != 0 {
			//mutant:replace s.unread s.marked watch-tail-trimmed-to-the-newest-mark
			first = min(first, s.unread)
		}
	}
	return first
}

func (h *Hub) wantsPrevious(key string) (wanted bool) {
	if h.previous > 0 && h.freshBytes <= h.tail.max {
		h.interests.visit(key, func(i *interest) { wanted = wanted || i.previous })
	}
	return wanted
}

// dispatch marks the streams that watch an event's key, and keeps the event if there are any. It runs with the store's
// lock held.
func (h *Hub) dispatch(e *kv.Event, unreadBytes int) {
	var loadFor *keyRange
	revision, deleted, wanted := e.Now.ModRevision, e.Now.Version == 0, false
	h.interests.visit(e.Key, func(i *interest) {
		if i.accepts(deleted) {
			i.stream.mark(revision)
			wanted = true
			if i.previous && unreadBytes > 0 && (loadFor == nil || i.isNarrower(loadFor)) {
				loadFor = &i.keyRange
			}
		}
	})
	switch {
	case !wanted:
	case h.freshBytes > h.tail.max:
		h.evictEvent(e.Key, revision, deleted)
	default:
		h.fresh = append(h.fresh, freshEvent{*e, unreadBytes, loadFor})
		h.freshBytes += eventBytes + len(e.Key) + encodedBytes(e, true) + unreadBytes
		if h.freshBytes > h.tail.max {
			h.evictAll()
		}
	}
}

// evictAll evicts the tail and the fresh events. Events must be evicted oldest first, because a watcher resumes at the
// first that it loses.
func (h *Hub) evictAll() {
	//mutant:later watch-tail-cleared-before-eviction
	h.evict(h.tail.since(h.firstUnread()))
	h.tail.clear()
	//mutant:earlier 2 watch-evicts-newest-first
	for i := range h.fresh {
		e := &h.fresh[i]
		h.evictEvent(e.Key, e.Now.ModRevision, e.Now.Version == 0)
	}
	h.fresh = nil
}

// evict makes the watchers unsynced that have not read one of these events, which the hub no longer keeps.
func (h *Hub) evict(events []Event) {
	for i := range events {
		//mutant:skip watch-misses-trimmed-events
		h.evictEvent(events[i].Key, events[i].Revision, events[i].Deleted)
	}
}

func (h *Hub) evictEvent(key string, revision int64, deleted bool) {
	h.interests.visit(key, func(i *interest) {
		//mutant:replace i.stream.cursor i.stream.marked watch-marked-event-counts-as-read
		if revision > i.stream.cursor && i.accepts(deleted) {
			i.evict(revision, revision)
		}
	})
}
