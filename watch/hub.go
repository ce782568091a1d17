package watch

import (
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/capability/private"
	"github.com/balsa-raft/balsa/kv"
)

// History is what a watch needs from a store. *kv.Store implements it.
type History interface {
	// Revision returns the newest revision, and the revision of the last compaction, -1 if there was none.
	Revision() (current, compacted int64)
	// Events calls visit with the changes of a range of revisions, or fails with kv.ErrCompacted.
	Events(from, to int64, previous kv.Previous, visit func(*kv.Event) bool) error
	// Follow returns a cursor over new changes.
	Follow() kv.Follower
}

const (
	// tailBytesMax bounds the newest events that the hub keeps for streams that have not read them yet. They are also
	// limited to a quarter of the budget's capacity.
	tailBytesMax = 8 << 20
	// readersMax is how many streams read the store at once. A read allocates before the stream can charge for it.
	readersMax = 4
	// freshCapMax is the largest capacity of Hub.fresh that is kept for reuse.
	freshCapMax = 4096
)

type offersNotified = private.Capability[capability.NotifiedRevision]

// Hub tracks which streams watch which keys, and notifies them. A store has one hub. It is safe for concurrent use.
type Hub struct {
	offersNotified
	published atomic.Int64 // notified, as of the last complete advance

	history  History
	window   window
	floors   floors
	budget   Budget        // nil: unlimited
	claimed  atomic.Int64  // bytes that all streams have taken from the budget
	borrowed atomic.Int64  // bytes that they have taken from floors.reserve
	readers  chan struct{} // a semaphore for reads of the store

	mu         sync.Mutex
	follower   kv.Follower
	notified   int64 // the streams are marked for all events up to this revision
	interests  ranges[*interest]
	streams    map[*Stream]int // streams with watchers, and how many each has
	previous   int             // how many watchers want previous values
	tail       tail
	shared     sharedWindows
	fresh      []kv.Event // the watched events that the current Advance has found
	freshBytes int        // their size; beyond tail.max they are evicted, and watchers read them from the store

	counters counters
}

// NewHub returns a hub for the store.
func NewHub(h History) *Hub {
	f := h.Follow()
	notified, _ := f.Next(nil, nil)
	hub := &Hub{
		history: h, window: windowDefault, floors: floorsDefault, follower: f, notified: notified,
		streams: map[*Stream]int{}, readers: make(chan struct{}, readersMax),
		tail: tail{max: tailBytesMax},
	}
	hub.offersNotified = private.Offer[capability.NotifiedRevision](hub, hub.published.Load)
	return hub
}

// Advance notifies the streams of new changes in the store. Call it when the store has changed.
func (h *Hub) Advance() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.advance()
}

func (h *Hub) advance() {
	before, visit := h.notified, h.dispatch
	if h.interests.len == 0 {
		visit = nil // skip the changes: no stream watches them
	}
	if h.budget != nil {
		h.tail.max = int(min(tailBytesMax, max(h.floors.tail, h.budget.Room()/4)))
	}
	if h.counters.slow.Load() == 0 {
		h.shared.all, h.shared.bytes = nil, 0
	}
	notified, err := h.follower.Next(h.wantsPrevious, visit)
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
			h.tail.add(newEvent(&h.fresh[i], h.previous > 0))
		}
		if h.tail.needsTrim(len(h.streams)) {
			h.evict(h.tail.trim(h.firstUnread()))
		}
	}
	//mutant:earlier watch-restore-published-before-the-marks
	h.published.Store(notified) // after the marks, or a stream with unread events would count as idle
	clear(h.fresh)              // otherwise it would keep values alive
	if h.fresh, h.freshBytes = h.fresh[:0], 0; cap(h.fresh) > freshCapMax {
		h.fresh = nil
	}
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
func (h *Hub) dispatch(e *kv.Event) {
	revision, deleted, wanted := e.Now.ModRevision, e.Now.Version == 0, false
	h.interests.visit(e.Key, func(i *interest) {
		if i.accepts(deleted) {
			i.stream.mark(revision)
			wanted = true
		}
	})
	switch {
	case !wanted:
	case h.freshBytes > h.tail.max:
		h.evictEvent(e.Key, revision, deleted)
	default:
		h.fresh = append(h.fresh, *e)
		h.freshBytes += eventBytes + len(e.Key) + encodedBytes(e, true)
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
