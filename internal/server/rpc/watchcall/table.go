package watchcall

import (
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// table has the watchers of a call as its client knows them, and sends all responses. It never waits for the disk.
//
// Events come from feeds. A healthy member has one, its own store. A degraded member adds a proxy, subscribes each
// watcher there too, and sends whatever arrives first.
//
// A feed's subscription starts no later than its watcher's next revision, and has no gaps. So the client gets each
// event once and in order if the table drops what is older than that revision, whichever feed is ahead. For a
// watcher whose next revision is 10:
//
//	a feed reports     the client gets   next
//	store: 10          10                11
//	proxy: 11 and 12   11 and 12         13
//	store: 11 to 13    13                14
type table struct {
	call    *call
	decided chan struct{} // gets a token when creating is cleared

	mu          sendLock // guards the fields below, the feeds and the watchers
	feeds       [feedKinds]*feed
	watchers    map[int64]*watcher // by the client's ID
	all         []*watcher         // the same, for progress requests: a map is several times slower to visit
	nextID      int64
	latestStart watch.LatestStart
	creating    *watcher // its request has no response yet
	limits      clientWatches
	progress    []int64 // the lowest revision that answers each progress request
	sent        int64   // the highest revision in a response
}

// sendLock is a mutex that is held while a client does not read. A sync.Mutex would stop the clock of testing/synctest.
type sendLock chan struct{}

func (l sendLock) Lock()   { l <- struct{}{} }
func (l sendLock) Unlock() { <-l }

func (l sendLock) TryLock() bool {
	select {
	case l <- struct{}{}:
		return true
	default:
		return false
	}
}

// watcher is a client's watcher.
type watcher struct {
	request watch.Request // constant
	id      int64
	index   int   // in table.all
	next    int64 // the client has all events before this revision; 0 until a feed has chosen the start
	floor   int64 // a source has compacted the revisions before it; at most next
	at      [feedKinds]subscription

	isFromProxy bool
	refusedAt   *time.Time // since when proxies have failed to serve it
}

func newTable(c *call, limits clientWatches) *table {
	t := &table{
		call: c, decided: make(chan struct{}, 1), mu: make(sendLock, 1), watchers: map[int64]*watcher{}, limits: limits,
	}
	t.feeds[fromStore] = newFeed(t, fromStore)
	return t
}

// close is called after the call's context has ended.
func (t *table) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, w := range t.all {
		t.limits.release(w)
	}
	t.limits.close()
	for _, f := range t.feeds {
		if f != nil {
			clear(f.watchers)
			clear(f.missing)
		}
	}
	t.watchers, t.all, t.creating = nil, nil, nil
}

func (t *table) isEmpty() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.watchers) == 0
}

// create returns once the client has its response.
func (t *table) create(r *pb.WatchCreateRequest) {
	t.mu.Lock()
	if t.call.ctx.Err() == nil {
		t.creating = &watcher{request: fromProto(r), next: r.StartRevision}
		t.primary().signal()
	}
	t.mu.Unlock()
	select {
	case <-t.decided:
	case <-t.call.ctx.Done():
	}
}

// reject responds to a create request that no feed has seen.
func (t *table) reject(reason error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.send(rejection(reason.Error()), t.call.reads.ServedRevision())
}

func rejection(reason string) *pb.WatchResponse {
	return &pb.WatchResponse{WatchId: watch.AllWatchers, Created: true, Canceled: true, CancelReason: reason}
}

func (t *table) cancel(id int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if w := t.watchers[id]; w != nil {
		t.remove(w, "", 0)
	}
}

// progressRequestsMax bounds the pending progress requests. Further ones are merged into the last.
const progressRequestsMax = 64

// askProgress has no response without a watcher, or if one starts in the future, as in etcd.
func (t *table) askProgress() {
	t.mu.Lock()
	defer t.mu.Unlock()
	//mutant:replace t.call.reads.ServedRevision() t.sent watch-progress-behind-a-relayed-read
	revision := t.call.reads.ServedRevision()
	if t.feeds[fromProxy] == nil && t.latestStart.IsAfter(revision, t.starts) { // a proxy may have reached it
		return
	}
	if len(t.watchers) > 0 {
		t.progress = append(t.progress[:min(len(t.progress), progressRequestsMax-1)], revision)
		t.primary().askProgress(1)
	}
}

// The caller of each method below holds mu.

func (t *table) starts(yield func(int64) bool) {
	for _, w := range t.all {
		if !yield(w.request.Start) {
			return
		}
	}
}

// primary returns the feed that responds to requests. A stalled store would start a new watcher in the past.
func (t *table) primary() *feed {
	if t.feeds[fromProxy] != nil {
		return t.feeds[fromProxy]
	}
	return t.feeds[fromStore]
}

// admit responds to the create request, which a feed has accepted at a revision.
func (t *table) admit(w *watcher, revision int64) {
	if w.id = w.request.ID; w.id != 0 && t.watchers[w.id] != nil {
		t.remove(w, watch.ErrDuplicateID.Error(), 0)
		return
	}
	if err := t.limits.admit(w); err != nil {
		t.remove(w, err.Error(), 0)
		return
	}
	if w.id == 0 {
		for t.watchers[t.nextID] != nil {
			t.nextID++
		}
		w.id = t.nextID
		t.nextID++
	}
	if revision = max(revision, t.sent); w.next == 0 {
		w.next = revision + 1
	} else {
		revision = max(revision, t.call.reads.ServedRevision()) // the proxy has not waited to catch up
	}
	t.watchers[w.id] = w
	t.latestStart.Add(w.request.Start)
	w.index, t.all = len(t.all), append(t.all, w)
	for _, f := range t.feeds {
		if f != nil && w.at[f.kind].id == 0 {
			f.request(w)
		}
	}
	t.decide(&pb.WatchResponse{WatchId: w.id, Created: true}, revision)
}

func (t *table) decide(r *pb.WatchResponse, revision int64) {
	t.send(r, revision)
	t.creating = nil
	t.decided <- struct{}{}
}

// remove rejects or cancels a watcher.
func (t *table) remove(w *watcher, reason string, compacted int64) {
	for _, f := range t.feeds {
		if f != nil {
			f.unsubscribe(w)
		}
	}
	if w == t.creating {
		t.decide(rejection(reason), t.call.reads.ServedRevision())
		return
	}
	delete(t.watchers, w.id)
	last := len(t.all) - 1
	t.all[last].index, t.all[w.index] = w.index, t.all[last]
	t.all = slices.Delete(t.all, last, last+1)
	t.limits.release(w)
	if len(t.watchers) == 0 {
		t.progress = nil
	}
	r := &pb.WatchResponse{WatchId: w.id, Canceled: true, CancelReason: reason, CompactRevision: compacted}
	t.send(r, t.call.reads.ServedRevision())
}

func (t *table) send(r *pb.WatchResponse, revision int64) {
	r.Header = &pb.ResponseHeader{}
	t.sendMsg(r, r.Header, revision)
}

// sendMsg fills in the header of a response. After an error nothing more is sent, or the client would have a gap.
func (t *table) sendMsg(m any, header *pb.ResponseHeader, revision int64) {
	c := t.call
	if c.ctx.Err() != nil {
		return
	}
	//mutant:false read-older-than-a-forwarded-event
	//mutant:later 3 watch-revision-noted-after-its-response
	if revision > c.reads.ServedRevision() {
		c.reads.NoteRelayed(reads.Position{Revision: revision})
	}
	t.sent = max(t.sent, revision)
	c.view.FillHeader(header, revision)
	if err := c.stream.SendMsg(m); err != nil {
		c.cancel(err)
	}
}
