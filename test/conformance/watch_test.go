package conformance

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// watchStream is a watch stream to one member, with its output so far. Events may be split into responses in different
// ways, so it keeps one line per event and per control response. A protocol violation by the server becomes a line too.
type watchStream struct {
	m      *member
	stream pb.Watch_WatchClient
	end    context.CancelFunc

	mu              sync.Mutex
	more            chan struct{} // closed and replaced on each response
	watches         map[int64]*watch
	created         int  // number of responses to create requests
	allowsFragments bool // the latest create request allows fragments
	ended           error
}

// watch is one watch of a stream, by its ID. The ID -1 collects the responses for no watch, or for all of them.
type watch struct {
	lines  []string
	live   bool
	pieces bool
	// No further event may have this revision or an earlier one, because a client that reconnects resumes after it.
	passed int64
	last   int64 // the revision of the last event
	// The last response was a fragment. The next one may continue the last revision, and has the same header.
	fragment bool
}

// forAll is the watch ID in responses for no watch, or for all.
const forAll = -1

func (m *member) openWatch(t testing.TB) *watchStream {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	stream, err := m.watch.Watch(ctx)
	if err != nil {
		t.Fatalf("%s: %v", m.name, err)
	}
	w := &watchStream{m: m, stream: stream, end: cancel, more: make(chan struct{}), watches: map[int64]*watch{}}
	go w.receive()
	return w
}

func (w *watchStream) receive() {
	for {
		r, err := w.stream.Recv()
		w.mu.Lock()
		if err != nil {
			w.ended = err
		} else {
			w.handleResponse(r)
		}
		close(w.more)
		w.more = make(chan struct{})
		w.mu.Unlock()
		if err != nil {
			return
		}
	}
}

func (w *watchStream) handleResponse(r *pb.WatchResponse) {
	at := w.watches[r.WatchId]
	if at == nil {
		at = &watch{}
		w.watches[r.WatchId] = at
	}
	say := func(format string, args ...any) { at.lines = append(at.lines, fmt.Sprintf(format, args...)) }
	reason := ""
	if r.CancelReason != "" {
		reason = ": " + r.CancelReason
	}
	header := r.GetHeader()
	switch {
	case header.GetClusterId() == 0 || header.GetMemberId() == 0 || header.GetRaftTerm() == 0:
		say("broken: the header is {%s}", text(header))
	case r.Created && r.Canceled:
		w.created++
		say("refused at %d%s", header.Revision, reason)
	case r.Created:
		w.created++
		if at.live {
			say("broken: created twice")
		}
		at.live, at.pieces, at.passed, at.last, at.fragment = true, w.allowsFragments, 0, 0, false
		say("created at %d", header.Revision)
	case r.Canceled && r.CompactRevision != 0:
		at.live = false
		say("canceled, compacted up to %d%s", r.CompactRevision, reason)
	case r.Canceled:
		// If etcd has canceled a watch itself because of a compaction, it confirms the cancellation a second time.
		if at.live {
			say("canceled%s", reason)
		}
		at.live = false
	case len(r.Events) == 0:
		say("progress to %d", header.Revision)
		for id, other := range w.watches {
			if id == r.WatchId || r.WatchId == forAll {
				other.passed, other.fragment = max(other.passed, header.Revision), false
			}
		}
	default:
		w.handleEvents(at, r, say)
	}
}

func (w *watchStream) handleEvents(at *watch, r *pb.WatchResponse, say func(string, ...any)) {
	if !at.live {
		say("broken: events, and the watch does not live")
	}
	if r.Fragment && !at.pieces {
		say("broken: a fragment that was not asked for")
	}
	if first := r.Events[0].Kv.ModRevision; first < at.last || first <= at.passed && !at.fragment {
		say("broken: %d comes after a response that ends with %d", first, at.passed)
	}
	revision := int64(0)
	for _, e := range r.Events {
		if e.Kv.ModRevision < revision {
			say("broken: %d comes after %d", e.Kv.ModRevision, revision)
		}
		revision = e.Kv.ModRevision
		say("%d: %s %s", revision, e.Type, text(e.Kv))
		if e.PrevKv != nil {
			say("%d: before %s", revision, text(e.PrevKv))
		}
	}
	if r.Header.Revision < revision {
		say("broken: a header of %d with an event of %d", r.Header.Revision, revision)
	}
	at.passed, at.last, at.fragment = r.Header.Revision, revision, r.Fragment
}

// await waits until the condition holds, and reports whether it does.
func (w *watchStream) await(limit time.Duration, condition func() bool) bool {
	timeout := time.After(limit)
	for {
		w.mu.Lock()
		ok, more, ended := condition(), w.more, w.ended
		w.mu.Unlock()
		if ok || ended != nil {
			return ok
		}
		select {
		case <-more:
		case <-timeout:
			return false
		}
	}
}

// fence is a key whose deletion marks the revision after which a sequence with watches starts.
const fence = "fence"

// fenceMin is the lowest ID of the watches that only serve to settle etcd's stream. They are not compared.
const fenceMin = 1 << 60

// watches are the streams of a sequence: one to etcd, and one to each Balsa member.
type watches struct {
	etcd    *watchStream
	balsa   []*watchStream
	base    int64
	timeout time.Duration // for Balsa

	// These are needed to settle etcd's stream.
	// behind means that a watch was created with a start revision in the past.
	behind bool
	future int64 // the highest start revision of any watch
	fences int64
}

// openWatches opens the streams. The sequence starts after the revision that it returns.
func (p pair) openWatches(t testing.TB) *watches {
	t.Helper()
	for _, m := range []*member{p.etcd, p.balsa[0]} {
		m.mustSend(t, &pb.PutRequest{Key: []byte(fence)})
		m.mustSend(t, &pb.DeleteRangeRequest{Key: []byte(fence)})
	}
	ws := &watches{base: p.etcd.revision(t), timeout: p.timeout}
	ws.etcd = p.etcd.openWatch(t)
	for _, m := range p.balsa {
		ws.balsa = append(ws.balsa, m.openWatch(t))
	}
	return ws
}

func (ws *watches) close() {
	for _, w := range append(ws.balsa, ws.etcd) {
		w.end()
	}
}

// send sends a request on all streams, and waits for the response if one is expected. The request's revisions are
// absolute.
func (ws *watches) send(t testing.TB, request *pb.WatchRequest) *disagreement {
	t.Helper()
	create := request.GetCreateRequest()
	if create == nil {
		// Let etcd deliver all pending events first. Otherwise their order relative to the response would depend on
		// timing.
		if d := ws.compare(t); d != nil {
			return d
		}
	}
	expectProgress := false
	for _, w := range append([]*watchStream{ws.etcd}, ws.balsa...) {
		// The watch must be created after everything that was written before.
		current := w.m.revision(t)
		if create != nil && w == ws.etcd {
			ws.behind = ws.behind || create.StartRevision > 0 && create.StartRevision <= current
			ws.future = max(ws.future, create.StartRevision)
		}
		w.mu.Lock()
		created, progress := w.created, w.progress()
		w.allowsFragments = create.GetFragment()
		canceled := w.watches[request.GetCancelRequest().GetWatchId()]
		lives := request.GetCancelRequest() != nil && canceled != nil && canceled.live
		w.mu.Unlock()
		if err := w.stream.Send(request); err != nil {
			t.Fatalf("%s: %v", w.m.name, err)
		}
		if w == ws.etcd {
			expectProgress = request.GetProgressRequest() != nil && ws.live() && current >= ws.future
		}
		responded := true
		switch {
		case create != nil:
			responded = w.await(ws.timeout, func() bool { return w.created > created })
		case expectProgress:
			responded = w.await(ws.timeout, func() bool { return w.progress() > progress })
		case lives:
			responded = w.await(ws.timeout, func() bool { return !canceled.live })
		}
		if !responded {
			if w == ws.etcd {
				t.Fatalf("etcd does not respond to %s", text(request))
			}
			return ws.disagreement(w)
		}
	}
	if request.GetProgressRequest() != nil && !expectProgress {
		// A stream's requests are handled in order. Without a response, the next write could overtake this one.
		rejected := &pb.WatchCreateRequest{Key: []byte(fence), StartRevision: -1}
		return ws.send(t, &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: rejected}})
	}
	if create.GetWatchId() != 0 && ws.behind {
		// If the revision is compacted, etcd keeps the watch's ID until it is released, which affects the IDs that it
		// assigns next.
		return ws.compare(t)
	}
	return nil
}

// progress returns the number of responses to progress requests.
func (w *watchStream) progress() int {
	n := 0
	if at := w.watches[forAll]; at != nil {
		for _, line := range at.lines {
			if strings.HasPrefix(line, "progress") {
				n++
			}
		}
	}
	return n
}

// live reports whether etcd's stream has a watch.
func (ws *watches) live() bool {
	ws.etcd.mu.Lock()
	defer ws.etcd.mu.Unlock()
	for id, at := range ws.etcd.watches {
		if at.live && id < fenceMin {
			return true
		}
	}
	return false
}

// settle waits until etcd has delivered everything. etcd reports progress only if all watches of a stream have started
// and caught up. Otherwise settle creates watches that start in the past. etcd serves lagging watches in rounds, so the
// first round is over when the second such watch is served.
func (ws *watches) settle(t testing.TB) {
	t.Helper()
	w := ws.etcd
	if !ws.live() && !ws.behind {
		return
	}
	request := func(r *pb.WatchRequest, responded func() bool) {
		if err := w.stream.Send(r); err != nil {
			t.Fatalf("etcd: %v", err)
		}
		if !w.await(waitTimeout, responded) {
			t.Fatalf("etcd does not respond to %s: %v", text(r), w.ended)
		}
	}
	if !ws.behind && w.m.revision(t) >= ws.future {
		w.mu.Lock()
		before := w.progress()
		w.mu.Unlock()
		progress := &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}
		request(&pb.WatchRequest{RequestUnion: progress}, func() bool { return w.progress() > before })
		w.mu.Lock()
		at := w.watches[forAll]
		at.lines = at.lines[:len(at.lines)-1]
		w.mu.Unlock()
		return
	}
	for range 2 {
		id := fenceMin + ws.fences
		ws.fences++
		create := &pb.WatchCreateRequest{Key: []byte(fence), StartRevision: ws.base, WatchId: id}
		request(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}},
			// The watch was created, and had an event or has ended.
			func() bool { return w.watches[id] != nil && len(w.watches[id].lines) > 1 })
		w.mu.Lock()
		w.created--
		w.mu.Unlock()
		w.cancel(t, id)
	}
	ws.behind = false
}

// cancel cancels a watch. etcd may have canceled it already.
func (w *watchStream) cancel(t testing.TB, id int64) {
	t.Helper()
	cancel := &pb.WatchCancelRequest{WatchId: id}
	request := &pb.WatchRequest_CancelRequest{CancelRequest: cancel}
	if err := w.stream.Send(&pb.WatchRequest{RequestUnion: request}); err != nil {
		t.Fatalf("%s: %v", w.m.name, err)
	}
}

// disagreement holds the differing output of two streams.
type disagreement struct{ etcd, balsa delivered }

// delivered is a stream's output, per watch.
type delivered struct {
	by    string
	lines map[int64][]string
	ended error
}

func (d delivered) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "(%s)", d.by)
	for _, id := range slices.Sorted(maps.Keys(d.lines)) {
		fmt.Fprintf(&b, "\n\t\twatch %d\n\t\t\t%s", id, strings.Join(d.lines[id], "\n\t\t\t"))
	}
	if d.ended != nil {
		fmt.Fprintf(&b, "\n\t\tthe stream has ended: %v", d.ended)
	}
	return b.String()
}

func (w *watchStream) delivered() delivered {
	w.mu.Lock()
	defer w.mu.Unlock()
	d := delivered{by: w.m.name, lines: map[int64][]string{}, ended: w.ended}
	for id, at := range w.watches {
		if id < fenceMin && len(at.lines) > 0 {
			d.lines[id] = slices.Clone(at.lines)
		}
	}
	return d
}

// disagreement returns where the stream differs from etcd's: the watches that differ, from their first different
// line on.
func (ws *watches) disagreement(w *watchStream) *disagreement {
	d := &disagreement{ws.etcd.delivered(), w.delivered()}
	for id := range ws.etcd.watches {
		if slices.Equal(d.etcd.lines[id], d.balsa.lines[id]) {
			delete(d.etcd.lines, id)
			delete(d.balsa.lines, id)
		}
	}
	return d
}

// compare waits until Balsa has delivered the same as etcd. It returns nil if that happens.
func (ws *watches) compare(t testing.TB) *disagreement {
	t.Helper()
	ws.settle(t)
	want := ws.etcd.delivered().lines
	for _, w := range ws.balsa {
		same, differs := false, false
		w.await(ws.timeout, func() bool {
			same, differs = true, false
			for id := range maps.Keys(w.watches) {
				if want[id] == nil && len(w.watches[id].lines) > 0 {
					differs = true
				}
			}
			for id, lines := range want {
				var got []string
				if at := w.watches[id]; at != nil {
					got = at.lines
				}
				n := min(len(got), len(lines))
				same = same && len(got) == len(lines)
				differs = differs || len(got) > len(lines) || !slices.Equal(got[:n], lines[:n])
			}
			return same || differs
		})
		if !same || differs {
			return ws.disagreement(w)
		}
	}
	ws.release(t)
	return nil
}

// release cancels the watches that were canceled because of a compaction, as clients do. Until then etcd keeps
// their IDs, and reports no progress on the stream.
func (ws *watches) release(t testing.TB) {
	t.Helper()
	for _, w := range append([]*watchStream{ws.etcd}, ws.balsa...) {
		w.mu.Lock()
		var gone []int64
		for id, at := range w.watches {
			if id != forAll && id < fenceMin && !at.live &&
				strings.HasPrefix(at.lines[len(at.lines)-1], "canceled, compacted") {
				gone = append(gone, id)
				at.lines = append(at.lines, "released")
			}
		}
		w.mu.Unlock()
		for _, id := range gone {
			w.cancel(t, id)
		}
	}
}
