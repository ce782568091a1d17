package watch

import (
	"errors"
	"maps"
	"slices"
)

// These errors of Create are etcd's, word for word.
var (
	// ErrDuplicateID: the stream has a watcher of this id.
	ErrDuplicateID = errors.New("mvcc: duplicate watch ID provided on the WatchStream")
	// ErrEmptyRange: no key is in the range.
	ErrEmptyRange = errors.New("mvcc: watcher range is empty")
)

// Request says what a watcher is to receive.
type Request struct {
	// Key and RangeEnd are a range as in kv.RangeRequest. An empty Key stands for the first key of all.
	Key, RangeEnd []byte
	// Start is the first revision to deliver. 0 stands for what happens from now on.
	Start int64
	// ID names the watcher; 0 lets the stream choose.
	ID int64

	Previous  bool // with the previous values
	NoPuts    bool
	NoDeletes bool
	Progress  bool // send periodic progress notifications: see Stream.Tick
	Fragments bool // a revision may come in several responses
}

// Response is one message to the client. If Events is empty, it is a message of another kind.
type Response struct {
	ID       int64 // of the watcher; AllWatchers if it concerns all watchers of the stream
	Revision int64 // with this response, the watcher has received everything up to this revision
	Events   []Event
	Bytes    int  // how many bytes AppendField makes of them
	Previous bool // the watcher wants previous values
	Fragment bool // more events of the same revision follow
	// Compacted is the revision of the last compaction if the watcher has ended because its next events are
	// forgotten, or the revision after one that does not fit in memory. Otherwise it is 0.
	Compacted int64
}

// AllWatchers is the ID of a response that concerns all watchers of a stream.
const AllWatchers = -1

// watcher is a Request that is in force.
type watcher struct {
	id        int64
	key, end  string
	single    bool
	start     int64 // Request.Start
	next      int64 // the watcher receives nothing older
	entered   int64 // the hub marks the stream for events after this revision
	previous  bool
	noPuts    bool
	noDeletes bool
	fragments bool
	progress  bool
	heard     bool    // the watcher has received something since the last Tick
	in        *group  // nil while the watcher is in Stream.waiting
	deferred  bool    // see group.deferred
	pending   int     // how many events were found, and not sent yet
	spans     []span  // where these are in the stream's batch, until it is the watcher's turn
	events    []Event // these events, from then on
	overtaken bool    // a compaction has ended the watcher; its id stays in use until the client is notified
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
// Its watchers are in one of two groups. The current ones wait for what comes: the hub marks the stream when there
// is something. The late ones started in the past. They read the store until they have arrived where the
// current ones are.
type Stream struct {
	hub  *Hub
	wake chan struct{}
	// marked is the first revision since the last look at it that has an event for a watcher, or 0. The hub's lock
	// guards it.
	marked int64
	// reading is where the current watchers were when they last read the tail, or 0 if they had nothing to read at the
	// last look. The hub's lock guards it.
	reading int64

	watchers map[int64]*watcher
	nextID   int64
	previous int // how many watchers want previous values

	current  group
	until    int64 // the current watchers may have unread events up to this revision
	late     group
	arriving []*watcher // the watchers in late
	waiting  []*watcher // watchers that become late ones when those in late have arrived
	lateTurn bool

	found   []*watcher // watchers that have events to deliver, in this order
	notices []Response // responses without events, which are sent first
	ticked  bool
	asked   []int64 // progress requests: each is served when everything up to its revision is delivered
	batch   batch

	pending    int   // how many events the watchers have
	claimed    int64 // bytes of the hub's budget, for these
	borrowed   int64 // and of its reserve
	unreadable bool  // the store has failed in the last Next
	reported   load  // what was last reported to the hub

	fragmentBytes int
}

// group is the watchers that have received everything before one revision.
type group struct {
	ranges ranges[*watcher]
	at     int64 // the first revision that is not read yet

	// stride is how many revisions the next read of the store asks for; 0 is all. A store on disk reads ahead, and
	// with large values would read each of them many times.
	stride int64
	// needs is how much memory the revision at takes, if that has not fit. The group waits for so much.
	needs int
	// deferred are the watchers that get that revision after the others, because it does not fit for all at once.
	deferred []*watcher
}

// askedMax is how many progress requests can wait. Later ones are served together with the last of them.
const askedMax = 64

// NewStream returns a stream without watchers. The caller closes it. A response in fragments has at most about
// fragmentBytes.
func (h *Hub) NewStream(fragmentBytes int) *Stream {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &Stream{hub: h, wake: make(chan struct{}, 1), watchers: map[int64]*watcher{}, fragmentBytes: fragmentBytes}
	s.current.at, s.until = h.notified+1, h.notified
	h.counters.streams.Add(1)
	return s
}

// Wake has a token when Next may have something new.
func (s *Stream) Wake() <-chan struct{} { return s.wake }

// mark notes that there is an event for a watcher. The caller holds the hub's lock.
func (s *Stream) mark(revision int64) {
	if s.marked == 0 {
		s.marked = revision
	}
	select {
	case s.wake <- struct{}{}:
	default: // there is a token
	}
}

// Create adds a watcher, and returns its id and the store's revision. After an error, which is one of this
// package's, nothing has changed.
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
		w.end = everything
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
	w.entered = s.hub.enter(s, w)
	if revision, _ = s.hub.history.Revision(); w.next == 0 {
		w.next = revision + 1
	}
	if w.next > w.entered {
		s.current.add(w)
	} else {
		s.waiting = append(s.waiting, w)
	}
	return w.id, revision, nil
}

func (g *group) add(w *watcher) {
	w.in = g
	g.ranges.add(w.key, w.end, w.single, w)
}

// Cancel ends a watcher, which receives nothing more. It reports whether the watcher existed.
func (s *Stream) Cancel(id int64) bool {
	defer s.report()
	w := s.watchers[id]
	if w == nil {
		return false
	}
	delete(s.watchers, id)
	s.end(w)
	return true
}

// end removes w from its group and from the hub, so that it gets no more events.
func (s *Stream) end(w *watcher) {
	if w.overtaken {
		return // it has ended already
	}
	if w.previous {
		s.previous--
	}
	s.hub.leave(s, w)
	s.pending -= w.pending
	w.pending, w.spans, w.events = 0, nil, nil
	if w.in != nil {
		w.in.resume() // the group may have waited for the sake of this watcher
		w.in.ranges.remove(w.key, w.end, w.single, w)
	}
	isW := func(other *watcher) bool { return other == w }
	if w.in != &s.current {
		s.arriving, s.waiting = slices.DeleteFunc(s.arriving, isW), slices.DeleteFunc(s.waiting, isW)
	}
}

// Close ends all watchers.
func (s *Stream) Close() {
	defer s.report()
	s.hub.counters.streams.Add(-1)
	s.arriving, s.waiting = nil, nil // otherwise each end would search them for its watcher
	for _, w := range s.watchers {
		s.end(w)
	}
	s.release()
}

// ids returns the watchers' ids in order, so that the same calls have the same results.
func (s *Stream) ids() []int64 { return slices.Sorted(maps.Keys(s.watchers)) }

// AskProgress asks for a response for AllWatchers, which Next returns as soon as all watchers have received what
// has happened until now. As in etcd there is no response if the stream has no watcher, or if one waits for a
// revision that is still to come.
func (s *Stream) AskProgress() {
	revision, _ := s.hub.history.Revision()
	if len(s.asked) == askedMax {
		s.asked = s.asked[:askedMax-1]
	}
	s.asked = append(s.asked, revision)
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
			if r.ID == AllWatchers || s.notify(r) {
				return r, true
			}
			continue
		}
		if len(s.found) > 0 {
			w := s.found[0]
			if w.pending > 0 { // the watcher may have been cancelled
				return s.respond(w), true
			}
			s.found[0] = nil
			s.found = s.found[1:]
			continue
		}
		if s.unreadable || !s.read() && (s.Stalled() || !s.sendProgress()) {
			return Response{}, false
		}
	}
}

// notify reports whether the watcher of a notice still exists. If the notice is about the watcher's end, it
// forgets the watcher.
func (s *Stream) notify(r Response) bool {
	w := s.watchers[r.ID]
	if w == nil || w.overtaken != (r.Compacted != 0) {
		return false
	}
	if w.overtaken {
		delete(s.watchers, r.ID)
	}
	return true
}

// sendProgress is called when everything that is known has been delivered. It reports whether there is more to do.
func (s *Stream) sendProgress() bool {
	if !s.ticked && len(s.asked) == 0 {
		return false
	}
	if len(s.asked) > 0 && s.asked[0] >= s.current.at { // the hub has not looked at it yet
		s.hub.Advance()
		return true
	}
	if s.ticked {
		s.ticked = false
		for _, id := range s.ids() {
			w := s.watchers[id]
			if w.progress && !w.heard && w.start < s.current.at {
				s.notices = append(s.notices, Response{ID: w.id, Revision: s.current.at - 1})
			}
			w.heard = false
		}
		return true
	}
	s.asked = s.asked[1:]
	for _, w := range s.watchers {
		if w.start >= s.current.at {
			return true
		}
	}
	if len(s.watchers) > 0 {
		s.notices = append(s.notices, Response{ID: AllWatchers, Revision: s.current.at - 1})
	}
	return true
}
