package watch

import (
	"container/list"
	"errors"
	"sync/atomic"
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
	Fragment bool // the next response continues the revision; send nothing else in between
	// Compacted is not 0 if the watcher was cancelled. It is the compaction revision if the watcher's next events were
	// compacted, or the revision after one that does not fit in memory.
	Compacted int64
}

// AllWatchers is the ID of a response that concerns all watchers of a stream.
const AllWatchers = -1

// watcher is an active Request.
type watcher struct {
	*interest
	id    int64
	start int64 // Request.Start
	// next is the first revision that the watcher may still need. While the watcher is synced it is constant, and the
	// hub reads it.
	next      int64
	fragments bool
	progress  bool

	queued *list.Element // in Stream.unsynced; nil while the watcher is synced
	needs  int           // the memory that revision next requires, if it did not fit

	responded   bool    // the watcher has received something since the last Tick
	inFragments bool    // its last response was a fragment
	stopped     bool    // it is cancelled; after cancelAt, its ID stays in use until the client is notified
	pending     int     // how many events were found, and not sent yet
	spans       []span  // where those are in the stream's batch, until unpack
	events      []Event // those events, after unpack

	deferred []deferral    // its events that wait for a load, and all later ones
	parked   *list.Element // in Stream.parked; nil unless it has some
}

// Stream delivers the events of one client's watchers. All methods except Wake belong to one goroutine.
//
// As in etcd, a watcher is synced or unsynced. The synced watchers read new events from the hub, with one cursor. An
// unsynced watcher needs events that the hub does not have, and reads the store with a cursor of its own.
type Stream struct {
	account
	wake chan struct{}

	// The hub's lock guards these fields.
	cursor         int64      // the synced watchers have read the tail up to this revision
	unread, marked int64      // their unread events are in these revisions, inclusive; unread is 0 if there are none
	evicted        []eviction // synced watchers that are to become unsynced

	watchers    map[int64]*watcher
	nextID      int64
	latestStart LatestStart

	synced       ranges[*watcher]
	needs        int       // the memory that their next revision requires, if it did not fit
	unsynced     list.List // of *watcher, served round-robin
	waiting      int       // how many of them wait for memory
	unsyncedTurn bool
	reading      *storeRead // in the background, or nil

	parked         list.List // of *watcher with deferred events
	deferredEvents int
	mayResume      atomic.Bool // without it, each response would cost a check of every parked watcher

	ready   []*watcher // watchers that have events to deliver, in this order
	notices []notice   // they are sent first
	batch   batch

	ticked           bool
	notifying        bool    // a Tick was served since the last read; without a read in between, ticks starve events
	progressRequests []int64 // each is served when everything up to its revision is delivered
	newest           int64   // the newest revision at which a watcher became synced

	pending    int  // total pending events of the watchers
	unreadable bool // the store has failed in the last Next
	skipped    int  // unwanted events that the last Next has read from the store
	reported   load // what was last reported to the hub

	fragmentBytes int
}

// notice is a response without events.
type notice struct {
	Response
	to *watcher // nil for all watchers
}

// skippedMax is how many unwanted events Next reads from the store before it returns without a response. Otherwise the
// client's requests would wait for a whole replay that finds nothing.
const skippedMax = 16 << 10

// NewStream returns a stream without watchers, which the caller must close. fragmentBytes is the approximate maximum
// size of a fragment.
func (h *Hub) NewStream(fragmentBytes int) *Stream {
	s := &Stream{
		account: account{hub: h}, wake: make(chan struct{}, 1), watchers: map[int64]*watcher{},
		fragmentBytes: fragmentBytes,
	}
	h.counters.streams.Add(1)
	return s
}

// Wake returns a channel that is signaled when Next may have a new response.
func (s *Stream) Wake() <-chan struct{} { return s.wake }

// mark records that a revision has an event for a watcher, and wakes the stream. The caller holds the hub's lock.
func (s *Stream) mark(revision int64) {
	s.marked = revision
	if s.unread == 0 {
		s.unread = revision
	}
	s.signal()
}

func (s *Stream) signal() {
	select {
	case s.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// Create adds a watcher, and returns its ID and the store's revision. On an error, ErrDuplicateID or ErrEmptyRange,
// nothing has changed.
func (s *Stream) Create(r Request) (id, revision int64, err error) {
	defer s.report()
	revision, _ = s.hub.history.Revision()
	sel, err := r.selection()
	if err != nil {
		return 0, revision, err
	}
	w := &watcher{id: r.ID, start: r.Start, next: r.Start, progress: r.Progress, fragments: r.Fragments}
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
	s.latestStart.Add(w.start)
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	//mutant:later 2 watch-starts-at-a-stale-revision
	s.hub.advance()
	s.hub.register(s, w, sel)
	//mutant:skip watch-starts-at-the-revision-before-the-lock
	revision = s.hub.notified
	if w.next == 0 {
		w.next = revision + 1
	}
	if w.next > revision {
		s.sync(w)
	} else {
		w.queued = s.unsynced.PushBack(w)
	}
	return w.id, revision, nil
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

// cancelAt cancels a watcher that cannot receive the events before a revision, and queues its compaction notice.
func (s *Stream) cancelAt(w *watcher, revision int64) {
	s.stop(w)
	s.notices = append(s.notices, notice{Response{ID: w.id, Compacted: revision}, w})
}

// stop makes sure that a watcher gets no more events.
func (s *Stream) stop(w *watcher) {
	if w.stopped {
		return
	}
	w.stopped = true
	s.hub.unregister(w)
	s.abandonRead(w)
	s.dropDeferred(w, len(w.deferred))
	s.pending -= w.pending
	w.pending, w.spans, w.events = 0, nil, nil
	if w.queued != nil {
		s.setNeeds(w, 0)
		s.unsynced.Remove(w.queued)
	} else {
		s.removeSynced(w)
	}
}

// Close cancels all watchers.
func (s *Stream) Close() {
	defer s.report()
	s.hub.counters.streams.Add(-1)
	for _, w := range s.watchers {
		s.stop(w)
	}
	s.freeBatch()
}

// Next returns the next response, or false if there is none for now.
func (s *Stream) Next() (Response, bool) {
	defer s.report()
	s.unreadable, s.skipped = false, 0
	for {
		s.freeBatch()
		switch {
		case len(s.notices) > 0:
			n := s.notices[0]
			s.notices[0], s.notices = notice{}, s.notices[1:]
			if s.acceptNotice(n) {
				return n.Response, true
			}
		case len(s.ready) > 0:
			if w := s.ready[0]; w.pending > 0 { // the watcher may have been cancelled, or its events deferred
				return s.respond(w), true
			}
			s.ready[0], s.ready = nil, s.ready[1:]
		case s.resume():
		case s.queueProgress():
		case s.skipped >= skippedMax:
			s.signal()
			return Response{}, false
		case s.notifying && !s.unreadable:
			s.notifying = false
			s.read() // even if it finds nothing, another Tick may be pending
		case s.unreadable || !s.read():
			return Response{}, false
		}
	}
}

// acceptNotice reports whether a notice's watcher still exists: a new one may have its ID. For a compaction notice, it
// also deletes the watcher.
func (s *Stream) acceptNotice(n notice) bool {
	if n.to != nil && n.to != s.watchers[n.ID] {
		return false
	}
	if n.Compacted != 0 {
		delete(s.watchers, n.ID)
	}
	return true
}
