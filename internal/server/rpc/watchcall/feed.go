package watchcall

import (
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/store/watch"
)

type feedKind int

const (
	fromStore feedKind = iota
	fromProxy
	feedKinds
)

// feed is the table's side of one source of events. The source fetches its work, and reports what happens. Both name a
// subscription by an ID that is never reused, so a report about one that has ended is ignored.
type feed struct {
	table *table
	kind  feedKind
	wake  chan struct{} // there may be work

	watchers map[int64]*watcher    // by the ID of their subscription
	missing  map[*watcher]struct{} // to subscribe
	obsolete []int64               // to cancel at the source
	asks     int                   // progress requests to make
	lastID   int64
	// The subscriptions up to idleID have no unreported events up to idleRevision.
	idleID, idleRevision int64
}

// subscription is a watcher at one source. Its ID is 0 if there is none.
type subscription struct {
	id, start int64
	isActive  bool // the source has created it
}

func newFeed(t *table, kind feedKind) *feed {
	return &feed{
		table: t, kind: kind, wake: make(chan struct{}, 1),
		watchers: map[int64]*watcher{}, missing: map[*watcher]struct{}{},
	}
}

func (f *feed) lock() *table {
	f.table.mu.Lock()
	return f.table
}

// work is what a source does next: a cancellation, a subscription or a progress request.
type work struct {
	cancel    int64
	create    *pb.WatchCreateRequest
	isResumed bool // the client has the watcher already
	progress  bool
	isPrimary bool
}

// nextWork returns false if there is nothing to do.
func (f *feed) nextWork() (work, bool) {
	t := f.lock()
	defer t.mu.Unlock()
	next := work{isPrimary: f == t.primary()}
	switch {
	case len(f.obsolete) > 0:
		next.cancel, f.obsolete = f.obsolete[0], f.obsolete[1:]
	case len(f.missing) > 0:
		for w := range f.missing {
			next.create, next.isResumed = f.subscribe(w), true
			break
		}
	case !next.isPrimary:
		return next, false
	case f.asks > 0:
		next.progress, f.asks = true, f.asks-1
	case t.creating != nil && t.creating.at[f.kind].id == 0:
		next.create = f.subscribe(t.creating)
	default:
		return next, false
	}
	return next, true
}

// created reports that the source has created a subscription at a revision.
func (f *feed) created(id, revision int64) {
	t := f.lock()
	defer t.mu.Unlock()
	switch w := f.watchers[id]; {
	case w == nil:
	case w == t.creating:
		w.at[f.kind].isActive, w.isFromProxy = true, f.kind == fromProxy
		t.admit(w, revision)
	//mutant:false watch-feed-starts-after-its-watcher
	case w.at[f.kind].start == 0: // the other feed was first, and may have chosen an earlier start
		f.request(w)
	default:
		w.at[f.kind].isActive = true
	}
}

// deliver calls send for events up to a revision, unless the client has them all. send must skip those before next,
// and send all fragments: etcd's Go client silently loses events if any other response comes between them.
func (f *feed) deliver(id, revision int64, send func(clientID, next int64)) {
	t := f.lock()
	defer t.mu.Unlock()
	if w := f.watchers[id]; w != nil {
		//mutant:true watch-event-from-both-feeds
		if revision >= w.next {
			send(w.id, w.next)
		}
		//mutant:earlier watch-advanced-before-its-events
		f.advance(w, revision)
	}
}

// progressed reports a progress notification for one subscription, or for all. The client gets it only if it is exact:
// it resumes from there.
func (f *feed) progressed(id, revision int64) {
	t := f.lock()
	defer t.mu.Unlock()
	if w := f.watchers[id]; w != nil {
		if f.advance(w, revision); w.next == revision+1 && f == t.primary() {
			t.send(&pb.WatchResponse{WatchId: w.id}, revision)
		}
	}
	if id != watch.AllWatchers {
		return
	}
	isComplete, isStale := true, false
	for _, w := range t.all {
		f.advance(w, revision)
		isComplete, isStale = isComplete && w.next > revision, isStale || w.next > revision+1
	}
	switch {
	case len(t.progress) == 0:
	case isStale || revision < t.progress[0]:
		f.askProgress(1)
	case isComplete:
		t.progress = t.progress[1:]
		t.send(&pb.WatchResponse{WatchId: watch.AllWatchers}, revision)
	}
}

// idle reports that the source has no more events up to a revision. Without that, a proxy would resume a quiet watcher
// from its last event, which may be compacted.
func (f *feed) idle(revision int64) {
	t := f.lock()
	defer t.mu.Unlock()
	f.idleID, f.idleRevision = f.lastID, revision
}

// refusedMax is how long a watcher that proxies cannot serve waits for a stalled store. Then it is canceled.
const refusedMax = 2 * time.Minute

// failed reports that the source has rejected or canceled a subscription. Unless that is final, the client notices it
// only if the other feed cannot serve the watcher either.
func (f *feed) failed(id int64, reason string, compacted int64, isFinal bool) {
	t := f.lock()
	defer t.mu.Unlock()
	w := f.watchers[id]
	switch {
	case w == nil:
	case w == t.creating && f != t.primary():
		f.unsubscribe(w)
	case w == t.creating, isFinal:
		t.remove(w, reason, compacted)
	case compacted > w.at[f.kind].start && compacted <= w.next: // the client needs nothing that is compacted
		w.floor = max(w.floor, compacted)
		f.request(w)
	case f.mayLeaveToOther(w, compacted):
		f.unsubscribe(w) // until the next refresh
		if f.kind == fromProxy && w.refusedAt == nil {
			w.refusedAt = new(time.Now())
		}
	default:
		t.remove(w, reason, compacted)
	}
}

// postpone reports that the source has not tried to create a subscription.
func (f *feed) postpone(id int64) {
	t := f.lock()
	defer t.mu.Unlock()
	switch w := f.watchers[id]; {
	case w == nil:
	case w == t.creating, f != t.primary(): // nextWork or refresh finds it
		f.unsubscribe(w)
	default:
		f.request(w)
	}
}

// isCreating reports whether the client awaits the creation of a subscription's watcher.
func (f *feed) isCreating(id int64) bool {
	t := f.lock()
	defer t.mu.Unlock()
	return t.creating != nil && f.watchers[id] == t.creating
}

// requests returns the client's request for each active subscription.
func (f *feed) requests() map[int64]*pb.WatchCreateRequest {
	t := f.lock()
	defer t.mu.Unlock()
	all := map[int64]*pb.WatchCreateRequest{}
	for id, w := range f.watchers {
		if w.at[f.kind].isActive {
			all[id] = toProto(w.request)
		}
	}
	return all
}

// attachProxy returns a new feed, or nil if there is one already.
func (t *table) attachProxy() *feed {
	if !t.mu.TryLock() { // a client that does not read must not block the caller, who tries again
		return nil
	}
	defer t.mu.Unlock()
	if t.feeds[fromProxy] != nil {
		return nil
	}
	t.feeds[fromProxy] = newFeed(t, fromProxy)
	t.feeds[fromStore].signal() // it reports up to which revision it is idle
	return t.feeds[fromProxy]
}

// detachProxy is called when the source has stopped.
func (t *table) detachProxy() {
	t.mu.Lock()
	for _, w := range t.feeds[fromProxy].watchers {
		w.at[fromProxy] = subscription{}
	}
	t.feeds[fromProxy] = nil
	t.mu.Unlock()
	t.refresh()
}

// refresh subscribes each watcher at each feed that lacks it, and has the primary one report its progress.
func (t *table) refresh() {
	t.mu.Lock()
	defer t.mu.Unlock()
	store := t.feeds[fromStore]
	for _, w := range t.all {
		//mutant:true watch-idle-before-its-subscription
		if w.at[fromStore].id <= store.idleID {
			store.advance(w, store.idleRevision)
		}
		for _, f := range t.feeds {
			if f != nil && w.at[f.kind].id == 0 {
				f.request(w)
			}
		}
	}
	store.signal()
	if asks := len(t.progress); t.primary() == store {
		store.askProgress(asks)
	} else {
		t.primary().askProgress(max(asks, 1))
	}
}

// The caller of each method below holds the table's lock.

func (f *feed) signal() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

func (f *feed) askProgress(times int) {
	f.asks = min(f.asks+times, progressRequestsMax)
	f.signal()
}

// request has the source make a new subscription.
func (f *feed) request(w *watcher) {
	f.unsubscribe(w)
	f.missing[w] = struct{}{}
	f.signal()
}

func (f *feed) subscribe(w *watcher) *pb.WatchCreateRequest {
	delete(f.missing, w)
	f.lastID++
	f.watchers[f.lastID], w.at[f.kind] = w, subscription{id: f.lastID, start: w.resumeRevision()}
	r := w.request
	r.ID, r.Start = f.lastID, w.resumeRevision()
	return toProto(r)
}

// resumeRevision is one early, because a stream reports no progress while one of its watchers starts in the future.
func (w *watcher) resumeRevision() int64 { return max(w.next-1, w.request.Start, w.floor) }

func (f *feed) unsubscribe(w *watcher) {
	delete(f.missing, w)
	if id := w.at[f.kind].id; id != 0 {
		delete(f.watchers, id)
		f.obsolete, w.at[f.kind] = append(f.obsolete, id), subscription{}
		f.signal()
	}
}

// advance records that the feed has no more events for a watcher up to a revision.
func (f *feed) advance(w *watcher, revision int64) {
	//mutant:true watch-progress-of-another-watcher
	if w.at[f.kind].isActive {
		if f.kind == fromProxy || revision >= w.next {
			w.refusedAt = nil
		}
		w.next = max(w.next, revision+1)
	}
}

// mayLeaveToOther reports whether the other feed may still serve a watcher for which this one has failed.
func (f *feed) mayLeaveToOther(w *watcher, compacted int64) bool {
	if f.kind == fromStore {
		return f != f.table.primary() && w.refusedAt == nil
	}
	startsTooEarly := compacted != 0 && w.isFromProxy && w.next == w.request.Start
	return !startsTooEarly && (w.refusedAt == nil || time.Since(*w.refusedAt) < refusedMax)
}
