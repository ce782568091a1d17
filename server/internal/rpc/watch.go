package rpc

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"time"

	"github.com/balsa-raft/balsa/internal/network/grpcmem"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
	"github.com/balsa-raft/balsa/watch"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// watchService is etcdserverpb.Watch.
type watchService struct {
	pb.UnimplementedWatchServer
	*member.Member
}

// Watch serves one client's watchers. One goroutine receives requests, and this one does everything else, so a client
// that does not read blocks only itself.
func (s *watchService) Watch(stream pb.Watch_WatchServer) error {
	ctx, done, err := s.BeginStream(stream.Context())
	if err != nil {
		return err
	}
	defer done()
	if err := s.WatchMemory.AddWatcher(membudget.WatchStreamBytes); err != nil {
		return err
	}
	defer s.WatchMemory.RemoveWatcher(membudget.WatchStreamBytes)
	w := &watchStream{
		Member: s.Member, grpc: stream, ctx: ctx,
		events:   s.Watches.NewStream(s.Config.MaxRequestBytes + etcdapi.GRPCOverheadBytes),
		requests: make(chan *pb.WatchRequest), watching: s.watching(ctx),
		stall:    membudget.Stall{WatchMemory: s.WatchMemory},
		rerouted: grpcmem.Of(ctx).Task().(*streamCall).rerouted, oldestStart: math.MaxInt64,
	}
	defer w.events.Close()
	defer w.watching.releaseAll()
	failed := make(chan error, 1)
	go func() { failed <- w.receive() }() // it ends with the call, because Recv fails then
	return w.serve(failed)
}

// watchStream is the state of one Watch call.
type watchStream struct {
	*member.Member
	grpc        pb.Watch_WatchServer
	ctx         context.Context
	events      *watch.Stream
	requests    chan *pb.WatchRequest // unbuffered: only the last request that was received is charged
	watching    clientWatches
	stall       membudget.Stall
	permissions watchPermissions
	rerouted    <-chan struct{}
	oldestStart int64 // no watcher resumes from an earlier revision
}

// receive passes the client's requests to serve. It returns nil after a half-close; the watchers then keep running.
func (w *watchStream) receive() error {
	for {
		r, err := w.grpc.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		// A member that is behind would otherwise report old events as new, although clients saw them long ago.
		if err := w.AwaitMonotonic(w.ctx); err != nil {
			return err
		}
		select {
		case w.requests <- r:
		case <-w.ctx.Done():
			return nil
		}
	}
}

// serve handles requests and sends events until the call ends.
func (w *watchStream) serve(failed <-chan error) error {
	interval := w.Config.WatchProgressInterval
	// Jitter keeps clients that reconnected together from all getting progress notifications at the same moment.
	progress := time.NewTicker(interval + rand.N(interval/10))
	defer progress.Stop()
	for {
		select {
		case <-progress.C: // also here, or a busy watcher would delay the progress notifications of a quiet one
			w.events.Tick()
		default:
		}
		var err error
		select {
		case r := <-w.requests:
			err = w.handle(r)
		default:
			var retry <-chan time.Time
			var sent bool
			if sent, retry, err = w.sendNext(); sent || err != nil {
				break
			}
			select {
			case <-retry:
			case r := <-w.requests:
				err = w.handle(r)
			case <-w.rerouted:
				err = w.reroute()
			case <-w.events.Wake():
			case <-progress.C:
				w.events.Tick()
			case err = <-failed:
				failed = nil // receive has ended: there is nothing more to wait for
			case <-w.ctx.Done():
				err = context.Cause(w.ctx)
			}
		}
		if err != nil {
			return w.clientError(err)
		}
	}
}

// reroute ends the stream at a change of route. An idle watcher resumes from its last response, so after a compaction
// it needs a progress notification first. Otherwise none is sent, because the client has not asked for it.
func (w *watchStream) reroute() (err error) {
	_, compacted := w.Store.Revision()
	if compacted > w.oldestStart {
		w.events.AskProgress()
		for sent := true; sent && err == nil; {
			sent, _, err = w.sendNext()
		}
	}
	return cmp.Or(err, errRerouted)
}

// clientError returns the client's error for a call that ended with err.
func (w *watchStream) clientError(err error) error {
	if cause := context.Cause(w.ctx); cause != nil {
		err = cause
	}
	if errors.Is(err, context.Canceled) {
		return rpctypes.ErrGRPCWatchCanceled
	}
	return err
}

// handle handles one request. As in etcd, it ignores requests of unknown kinds.
func (w *watchStream) handle(r *pb.WatchRequest) error {
	if isEndOfRoute(r) && rpcinfo.IsForwarded(w.ctx) {
		return w.reroute()
	}
	switch r := r.RequestUnion.(type) {
	case *pb.WatchRequest_CreateRequest:
		if r.CreateRequest != nil {
			return w.create(r.CreateRequest)
		}
	case *pb.WatchRequest_CancelRequest:
		if r.CancelRequest != nil && w.events.Cancel(r.CancelRequest.WatchId) {
			delete(w.permissions.ranges, r.CancelRequest.WatchId)
			revision, _ := w.Store.Revision()
			return w.send(&pb.WatchResponse{WatchId: r.CancelRequest.WatchId, Canceled: true}, revision)
		}
	case *pb.WatchRequest_ProgressRequest:
		if r.ProgressRequest != nil {
			w.events.AskProgress()
		}
	}
	return nil
}

func (w *watchStream) create(r *pb.WatchCreateRequest) error {
	request := watch.Request{
		Key: r.Key, RangeEnd: r.RangeEnd, Start: r.StartRevision, ID: r.WatchId,
		Previous: r.PrevKv, Progress: r.ProgressNotify, Fragments: r.Fragment,
	}
	for _, filter := range r.Filters {
		request.NoPuts = request.NoPuts || filter == pb.WatchCreateRequest_NOPUT
		request.NoDeletes = request.NoDeletes || filter == pb.WatchCreateRequest_NODELETE
	}
	if r.StartRevision < 0 {
		revision, _ := w.Store.Revision()
		return w.reject(rpctypes.ErrCompacted, revision)
	}
	if _, err := w.cancelForbidden(watch.AllWatchers); err != nil {
		return err
	}
	bytes := membudget.WatcherCost(r.Key, r.RangeEnd)
	err := w.mayWatch(r)
	if err == nil {
		err = w.watching.admit(bytes)
	}
	if err != nil {
		revision, _ := w.Store.Revision()
		return w.reject(err, revision)
	}
	id, revision, err := w.events.Create(request)
	if err != nil {
		w.watching.undo(bytes)
		return w.reject(err, revision)
	}
	w.oldestStart = min(w.oldestStart, cmp.Or(r.StartRevision, revision))
	w.watching.created(id, bytes)
	w.created(id, r)
	return w.send(&pb.WatchResponse{WatchId: id, Created: true}, revision)
}

func (w *watchStream) reject(reason error, revision int64) error {
	r := &pb.WatchResponse{WatchId: watch.AllWatchers, Created: true, Canceled: true, CancelReason: reason.Error()}
	return w.send(r, revision)
}

// sendNext sends the next response, if there is one. retry is as for Stall.Next.
func (w *watchStream) sendNext() (sent bool, retry <-chan time.Time, err error) {
	response, ok, retry, err := w.stall.Next(w.events)
	if !ok {
		return false, retry, err
	}
	ended, err := w.cancelForbidden(response.ID)
	if err == nil && !ended {
		err = w.sendWhole(response)
	}
	return true, nil, err
}

// sendWhole sends a response and, if it is a fragment, the rest of its revision. etcd's Go client silently loses events
// if any other response comes between fragments. The revision was read as a whole, so it needs no further memory or
// permission check.
func (w *watchStream) sendWhole(r watch.Response) error {
	for {
		if err := w.sendEvents(&r); err != nil || !r.Fragment {
			return err
		}
		r, _ = w.events.Next()
	}
}

// eventResponse is a WatchResponse with events. They are encoded already, once for all watchers, and are copied
// straight into the buffer that is sent.
type eventResponse struct {
	response pb.WatchResponse
	header   pb.ResponseHeader
	events   watch.Response
}

// Size implements grpcmem.Fields.
func (r *eventResponse) Size() int { return r.events.Bytes }

// Append implements grpcmem.Fields.
func (r *eventResponse) Append(b []byte) []byte {
	for i := range r.events.Events {
		b = r.events.Events[i].AppendField(b, r.events.Previous)
	}
	return b
}

// revisionTooLarge is the cancel reason of a watcher whose events for one revision can never fit in memory.
const revisionTooLarge = "balsa: memory limit: the events of one revision do not fit: read the keys again, and watch " +
	"from there; watch without prev_kv, or raise --memory"

// sendEvents sends a response from package watch.
func (w *watchStream) sendEvents(r *watch.Response) error {
	revision := r.Revision
	if len(r.Events) > 0 {
		e := &eventResponse{events: *r}
		e.response.WatchId, e.response.Fragment = r.ID, r.Fragment
		e.response.Header = w.View.FillHeader(&e.header, revision)
		return w.grpc.SendMsg(e)
	}
	response := &pb.WatchResponse{WatchId: r.ID, Canceled: r.Compacted != 0, CompactRevision: r.Compacted}
	if r.Compacted != 0 {
		delete(w.permissions.ranges, r.ID)
		var compacted int64
		if revision, compacted = w.Store.Revision(); r.Compacted > compacted {
			w.Budget.Rejected[membudget.RejectedResponse].Add(1)
			response.CancelReason = revisionTooLarge
		}
	}
	return w.send(response, revision)
}

func (w *watchStream) send(r *pb.WatchResponse, revision int64) error {
	w.watching.observe(r)
	r.Header = w.View.FillHeader(&pb.ResponseHeader{}, revision)
	return w.grpc.Send(r)
}
