package watch

import (
	"errors"
	"maps"
	"slices"
)

// These errors of Create have etcd's exact texts.
var (
	// ErrDuplicateID: the stream already has a watcher with this ID.
	ErrDuplicateID = errors.New("mvcc: duplicate watch ID provided on the WatchStream")
	// ErrEmptyRange: no key is in the range.
	ErrEmptyRange = errors.New("mvcc: watcher range is empty")
)

// Request describes a watcher to create.
type Request struct {
	// Key and RangeEnd are a range as in kv.RangeRequest. An empty Key means the smallest possible key.
	Key, RangeEnd []byte
	// Start is the first revision to deliver. 0 means the revision after the current one.
	Start int64
	// ID names the watcher; 0 lets the stream choose.
	ID int64

	Previous  bool // with the previous values
	NoPuts    bool
	NoDeletes bool
	Progress  bool // send periodic progress notifications: see Stream.Tick
	Fragments bool // a revision may come in several responses
}

// Response is one message to the client. If Events is empty, it is a progress or compaction notice.
type Response struct {
	ID       int64 // of the watcher; AllWatchers if it concerns all watchers of the stream
	Revision int64 // with this response, the watcher has received everything up to this revision
	Events   []Event
	Bytes    int  // encoded size of Events, as AppendField writes them
	Previous bool // the watcher wants previous values
	Fragment bool // more events of the same revision follow
	// Compacted is not 0 if the watcher was cancelled. It is the compaction revision if the watcher's next events were
	// compacted, or the revision after one that does not fit in memory.
	Compacted int64
}

// AllWatchers is the ID of a response that concerns all watchers of a stream.
const AllWatchers = -1

// watcher is an active Request.
type watcher struct {
	id         int64
	key, end   string
	single     bool
	start      int64 // Request.Start
	next       int64 // the watcher receives nothing older
	registered int64 // the hub marks the stream for events after this revision
	previous   bool
	noPuts     bool
	noDeletes  bool
	fragments  bool
	progress   bool
	responded  bool    // the watcher has received something since the last Tick
	group      *group  // nil while the watcher is in Stream.waiting
	deferred   bool    // see group.deferred
	pending    int     // how many events were found, and not sent yet
	spans      []span  // where those are in the stream's batch, until unpack
	events     []Event // those events, after unpack
	compacted  bool    // cancelled by cancelAt; its ID stays in use until the client is notified
}

// accepts reports whether the watcher's filters pass a put or a delete.
func (w *watcher) accepts(deleted bool) bool {
	return !(deleted && w.noDeletes) && !(!deleted && w.noPuts)
}

func (w *watcher) covers(key string) bool {
	return key == w.key || !w.single && key > w.key && before(key, w.end)
}

// Stream delivers the events of one client's watchers. All methods except Wake belong to one goroutine.
//
// Its watchers are in one of two groups, as in etcd. Synced watchers wait for new events: the hub marks the stream when
// there are any. Unsynced watchers started at an older revision. They read the store until they have caught up with the
// synced ones.
type Stream struct {
	hub  *Hub
	wake chan struct{}
	// marked is the first revision since the last poll that has an event for a watcher, or 0. The hub's lock guards it.
	marked int64
	// reading is the revision from which the synced watchers last read the tail, or 0 if they had nothing to read at
	// the last poll. The hub's lock guards it.
	reading int64

	watchers map[int64]*watcher
	nextID   int64
	previous int // how many watchers want previous values

	synced       group
	until        int64 // the synced watchers may have unread events up to this revision
	unsynced     group
	catchingUp   []*watcher // the watchers in unsynced
	waiting      []*watcher // watchers that join unsynced once its members have caught up
	unsyncedTurn bool

	ready            []*watcher // watchers that have events to deliver, in this order
	notices          []Response // responses without events, which are sent first
	ticked           bool
	progressRequests []int64 // each is served when everything up to its revision is delivered
	batch            batch

	pending    int   // total pending events of the watchers
	claimed    int64 // bytes taken from the hub's budget for them
	borrowed   int64 // bytes taken from its reserve
	unreadable bool  // the store has failed in the last Next
	reported   load  // what was last reported to the hub

	fragmentBytes int
}

// group is a set of watchers that share one cursor.
type group struct {
	ranges ranges[*watcher]
	at     int64 // the first revision that is not read yet

	// stride is how many revisions the next read of the store requests; 0 means all. An on-disk store reads ahead, and
	// would otherwise read large values many times.
	stride int64
	// needs is the memory that revision at requires, if it did not fit. The group waits until that much is available.
	needs int
	// deferred are the watchers that get that revision after the others, because it does not fit for all at once.
	deferred []*watcher
}

// progressRequestsMax bounds the pending progress requests. Further ones are merged into the last.
const progressRequestsMax = 64

// NewStream returns a stream without watchers, which the caller must close. fragmentBytes is the approximate maximum
// size of a fragment.
func (h *Hub) NewStream(fragmentBytes int) *Stream {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &Stream{hub: h, wake: make(chan struct{}, 1), watchers: map[int64]*watcher{}, fragmentBytes: fragmentBytes}
	s.synced.at, s.until = h.notified+1, h.notified
	h.counters.streams.Add(1)
	return s
}

// Wake returns a channel that is signaled when Next may have a new response.
func (s *Stream) Wake() <-chan struct{} { return s.wake }

// mark records that a revision has an event for a watcher, and wakes the stream. The caller holds the hub's lock.
func (s *Stream) mark(revision int64) {
	if s.marked == 0 {
		s.marked = revision
	}
	select {
	case s.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// Create adds a watcher, and returns its ID and the store's revision. On an error, ErrDuplicateID or ErrEmptyRange,
// nothing has changed.
func (s *Stream) Create(r Request) (id, revision int64, err error) {
	defer s.report()
	w := &watcher{
		id: r.ID, key: string(r.Key), end: string(r.RangeEnd), start: r.Start, next: r.Start, previous: r.Previous,
		noPuts: r.NoPuts, noDeletes: r.NoDeletes, progress: r.Progress, fragments: r.Fragments,
	}
	if w.key == "" {
		w.key = "\x00"
	}
	revision, _ = s.hub.history.Revision()
	switch {
	case w.end == "":
		w.single = true
	case w.end == "\x00":
		w.end = unbounded
	case w.end <= w.key:
		return 0, revision, ErrEmptyRange
	}
	switch {
	case w.id == 0:
		for s.watchers[s.nextID] != nil {
			s.nextID++
		}
		w.id = s.nextID
		s.nextID++
	case s.watchers[w.id] != nil:
		return 0, revision, ErrDuplicateID
	}
	s.watchers[w.id] = w
	if w.previous {
		s.previous++
	}
	w.registered = s.hub.register(s, w)
	if revision, _ = s.hub.history.Revision(); w.next == 0 {
		w.next = revision + 1
	}
	if w.next > w.registered {
		s.synced.add(w)
	} else {
		s.waiting = append(s.waiting, w)
	}
	return w.id, revision, nil
}

func (g *group) add(w *watcher) {
	w.group = g
	g.ranges.add(w.key, w.end, w.single, w)
}

// Cancel cancels a watcher, which receives nothing more. It reports whether the watcher existed.
func (s *Stream) Cancel(id int64) bool {
	defer s.report()
	w := s.watchers[id]
	if w == nil {
		return false
	}
	delete(s.watchers, id)
	s.stop(w)
	return true
}

// stop removes w from its group and from the hub, so that it gets no more events.
func (s *Stream) stop(w *watcher) {
	if w.compacted {
		return // already stopped
	}
	if w.previous {
		s.previous--
	}
	s.hub.unregister(s, w)
	s.pending -= w.pending
	w.pending, w.spans, w.events = 0, nil, nil
	if w.group != nil {
		w.group.resume() // the group may have been waiting for memory for this watcher
		w.group.ranges.remove(w.key, w.end, w.single, w)
	}
	isW := func(other *watcher) bool { return other == w }
	if w.group != &s.synced {
		s.catchingUp, s.waiting = slices.DeleteFunc(s.catchingUp, isW), slices.DeleteFunc(s.waiting, isW)
	}
}

// Close cancels all watchers.
func (s *Stream) Close() {
	defer s.report()
	s.hub.counters.streams.Add(-1)
	s.catchingUp, s.waiting = nil, nil // otherwise each call of stop would search them
	for _, w := range s.watchers {
		s.stop(w)
	}
	s.release()
}

// ids returns the watchers' IDs in sorted order, for determinism.
func (s *Stream) ids() []int64 { return slices.Sorted(maps.Keys(s.watchers)) }

// AskProgress requests a progress notification for AllWatchers. Next returns it as soon as all watchers have received
// everything up to the store's current revision. As in etcd, there is no response if the stream has no watcher, or if
// one starts at a future revision.
func (s *Stream) AskProgress() {
	revision, _ := s.hub.history.Revision()
	if len(s.progressRequests) == progressRequestsMax {
		s.progressRequests = s.progressRequests[:progressRequestsMax-1]
	}
	s.progressRequests = append(s.progressRequests, revision)
}

// Tick has Next send a progress notification to the watchers that want it and have received nothing since the last
// Tick.
func (s *Stream) Tick() { s.ticked = true }

// Next returns the next response, or false if there is none for now.
func (s *Stream) Next() (Response, bool) {
	defer s.report()
	for s.unreadable = false; ; {
		if s.release(); len(s.notices) > 0 {
			r := s.notices[0]
			s.notices = s.notices[1:]
			if r.ID == AllWatchers || s.acceptNotice(r) {
				return r, true
			}
			continue
		}
		if len(s.ready) > 0 {
			w := s.ready[0]
			if w.pending > 0 { // the watcher may have been cancelled
				return s.respond(w), true
			}
			s.ready[0] = nil
			s.ready = s.ready[1:]
			continue
		}
		if s.unreadable || !s.read() && (s.Stalled() || !s.sendProgress()) {
			return Response{}, false
		}
	}
}

// acceptNotice reports whether a notice still applies to its watcher. For a compaction notice, it also deletes the
// watcher.
func (s *Stream) acceptNotice(r Response) bool {
	w := s.watchers[r.ID]
	if w == nil || w.compacted != (r.Compacted != 0) {
		return false
	}
	if w.compacted {
		delete(s.watchers, r.ID)
	}
	return true
}

// sendProgress queues progress notifications, once all known events are delivered. It reports whether there is more to
// do.
func (s *Stream) sendProgress() bool {
	if !s.ticked && len(s.progressRequests) == 0 {
		return false
	}
	if len(s.progressRequests) > 0 && s.progressRequests[0] >= s.synced.at { // the hub has not reached it yet
		s.hub.Advance()
		return true
	}
	if s.ticked {
		s.ticked = false
		for _, id := range s.ids() {
			w := s.watchers[id]
			if w.progress && !w.responded && w.start < s.synced.at {
				s.notices = append(s.notices, Response{ID: w.id, Revision: s.synced.at - 1})
			}
			w.responded = false
		}
		return true
	}
	s.progressRequests = s.progressRequests[1:]
	for _, w := range s.watchers {
		if w.start >= s.synced.at {
			return true
		}
	}
	if len(s.watchers) > 0 {
		s.notices = append(s.notices, Response{ID: AllWatchers, Revision: s.synced.at - 1})
	}
	return true
}
