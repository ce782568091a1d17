package watch

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/kv"
)

// History is what a watch needs from a store. A kv.Store has it.
type History interface {
	// Revision returns the newest revision, and the revision of the last compaction, -1 if there was none.
	Revision() (current, compacted int64)
	// Events calls visit with the changes of a range of revisions, or fails with kv.ErrCompacted.
	Events(from, to int64, previous kv.Previous, visit func(*kv.Event) bool) error
	// Follow starts to follow new changes.
	Follow() kv.Follower
}

const (
	// tailBytesMax is how much of the newest events the hub keeps for streams that have not read them yet. It keeps no
	// more than a quarter of the budget's capacity.
	tailBytesMax = 8 << 20
	// readersMax is how many streams read the store at once. A read allocates before the stream can charge for it.
	readersMax = 4
	// freshKept is for how many events Hub.fresh keeps its memory.
	freshKept = 4096
)

// Hub knows which streams wait for which keys. A store has one hub. It is safe for concurrent use.
type Hub struct {
	history  History
	window   window
	floors   floors
	budget   Budget        // nil: unlimited
	claimed  atomic.Int64  // what all streams hold of the budget
	borrowed atomic.Int64  // and of floors.reserve
	readers  chan struct{} // a semaphore for reads of the store

	mu        sync.Mutex
	follower  kv.Follower
	notified  int64 // the streams are marked for all events up to this revision
	interests ranges[*Stream]
	streams   map[*Stream]int // streams with watchers, and how many each has
	previous  int             // how many watchers want previous values
	tail      tail
	shared    sharedWindows
	fresh     []kv.Event // the wanted events that one Advance has found
	found     int        // their bytes; from tail.max on they are not kept, and streams read them from the store

	counters counters
}

// NewHub returns a hub for the store.
func NewHub(h History) *Hub {
	f := h.Follow()
	notified, _ := f.Next(nil, nil)
	return &Hub{
		history: h, window: windowDefault, floors: floorsDefault, follower: f, notified: notified,
		streams: map[*Stream]int{}, readers: make(chan struct{}, readersMax),
		tail: tail{from: notified + 1, max: tailBytesMax},
	}
}

// Advance notifies the streams of what is new in the store. Call it when the store has changed.
func (h *Hub) Advance() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.advance()
}

func (h *Hub) advance() {
	before, look := h.notified, h.look
	if h.interests.len == 0 {
		look = nil // otherwise every write would be looked at, and no stream wants it
	}
	if h.budget != nil {
		h.tail.max = int(min(tailBytesMax, max(h.floors.tail, h.budget.Room()/4)))
	}
	if h.counters.slow.Load() == 0 {
		h.shared.all, h.shared.bytes = nil, 0
	}
	notified, err := h.follower.Next(h.wantsPrevious, look)
	h.notified = notified
	switch {
	case notified == before:
	case err != nil: // the store was restored: each stream has to find out what its watchers have missed
		for s := range h.streams {
			s.mark(before + 1)
		}
		h.tail.clear(notified + 1)
	case h.interests.len == 0 || h.found > h.tail.max:
		h.tail.clear(notified + 1)
	default:
		for i := range h.fresh {
			h.tail.add(newEvent(&h.fresh[i], h.previous > 0))
		}
		if h.tail.isDue(len(h.streams)) {
			h.tail.trim(h.firstUnread())
		}
	}
	clear(h.fresh) // otherwise it would keep values alive
	if h.fresh, h.found = h.fresh[:0], 0; cap(h.fresh) > freshKept {
		h.fresh = nil
	}
}

// firstUnread returns the first revision that a stream may still read from the tail.
func (h *Hub) firstUnread() int64 {
	first := h.notified + 1
	for s := range h.streams {
		if unread := cmp.Or(s.reading, s.marked); unread != 0 {
			first = min(first, unread)
		}
	}
	return first
}

func (h *Hub) wantsPrevious(key string) (wanted bool) {
	if h.previous > 0 && h.found <= h.tail.max {
		h.interests.visit(key, func(*Stream) { wanted = true })
	}
	return wanted
}

// look marks the streams that wait for an event, and keeps the event if there are any. The store's lock is held
// meanwhile.
func (h *Hub) look(e *kv.Event) {
	wanted := false
	h.interests.visit(e.Key, func(s *Stream) {
		s.mark(e.Now.ModRevision)
		wanted = true
	})
	if wanted && h.found <= h.tail.max {
		h.fresh = append(h.fresh, *e)
		h.found += eventBytes + len(e.Key) + encodedBytes(e, true)
	}
}

// enter has the hub mark the watcher's stream from now on. It returns the revision up to which the hub has not
// done so.
func (h *Hub) enter(s *Stream, w *watcher) (notified int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.advance()
	h.interests.add(w.key, w.end, w.single, s)
	h.streams[s]++
	if w.previous {
		h.previous++
	}
	return h.notified
}

func (h *Hub) leave(s *Stream, w *watcher) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.interests.remove(w.key, w.end, w.single, s)
	if h.streams[s]--; h.streams[s] == 0 {
		delete(h.streams, s)
	}
	if w.previous {
		h.previous--
	}
}
