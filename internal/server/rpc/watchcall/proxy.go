package watchcall

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
)

// proxyFeed serves a call's watchers from one stream to a proxy.
type proxyFeed struct {
	*call
	feed     *feed
	upstream grpc.ClientStream
	// lastID is the last subscription that the proxy has created or rejected. It responds in order, and a rejection has
	// no ID.
	lastID int64
}

// Hedge implements forward.Hedger.
func (c *call) Hedge(route *forward.Route) {
	f := c.table.attachProxy()
	if f == nil {
		return
	}
	go func() { // it ends with the call
		defer c.table.detachProxy()
		err := (&proxyFeed{call: c, feed: f}).run(route)
		if errors.Is(err, etcdapi.ErrWatchReauth) || c.ctx.Err() != nil {
			c.fail(err)
		}
	}()
}

func (p *proxyFeed) run(route *forward.Route) (err error) {
	var sending sync.WaitGroup
	defer sending.Wait()
	ctx, cancel := route.Bind(p.ctx)
	defer cancel()
	ctx, done := p.budget.WithOwnAccount(ctx)
	defer done()
	p.upstream, err = p.forwarder.NewClient(ctx, route).Open(ctx, pb.Watch_Watch_FullMethodName)
	if err != nil {
		return err
	}
	header, _ := p.upstream.Header() // RecvMsg returns the error
	audit.NoteStreamUser(ctx, forward.UserOf(header))
	sending.Go(func() { p.sendRequests(ctx) })
	for err == nil {
		err = p.receiveNext(ctx)
		budget.Of(ctx).Keep(0)
	}
	return err
}

func (p *proxyFeed) sendRequests(ctx context.Context) {
	refresh := time.NewTicker(p.config.ElectionTimeout)
	defer refresh.Stop()
	for p.table.refresh(); ; {
		for w, ok := p.feed.nextWork(); ok; w, ok = p.feed.nextWork() {
			if p.upstream.SendMsg(w.request()) != nil {
				return // RecvMsg returns the error
			}
		}
		select {
		case <-p.feed.wake:
		case <-refresh.C:
			p.table.refresh()
		case <-ctx.Done():
			return
		}
	}
}

func (w work) request() *pb.WatchRequest {
	r := &pb.WatchRequest{}
	switch {
	case w.create != nil:
		r.RequestUnion = &pb.WatchRequest_CreateRequest{CreateRequest: w.create}
	case w.progress:
		r.RequestUnion = &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}
	default:
		r.RequestUnion = &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: w.cancel}}
	}
	return r
}

func (p *proxyFeed) receiveNext(ctx context.Context) error {
	r, err := forward.Receive(ctx, p.upstream, &pb.WatchResponse{})
	if err != nil {
		return err
	}
	if r.Created {
		p.lastID++
		r.WatchId = p.lastID
	}
	switch {
	case r.Canceled:
		return p.reportFailure(r)
	case r.Created:
		p.feed.created(r.WatchId, r.Header.GetRevision())
	case len(r.Events) == 0:
		p.feed.progressed(r.WatchId, r.Header.GetRevision())
	default:
		return p.reportEvents(ctx, r)
	}
	return nil
}

func (p *proxyFeed) reportFailure(r *pb.WatchResponse) error {
	cause := etcdapi.FromCancelReason(r.CancelReason)
	is := func(err error) bool { return errors.Is(cause, err) }
	isStaleLogin := is(rpctypes.ErrGRPCUserEmpty) || is(rpctypes.ErrGRPCInvalidAuthToken) ||
		is(rpctypes.ErrGRPCAuthOldRevision)
	switch isNew := p.feed.isCreating(r.WatchId); {
	case isStaleLogin && !isNew:
		return etcdapi.ErrWatchReauth
	case isNew && is(etcdapi.ErrMemoryLimit): // the local feed may have the memory
		return forward.ErrUnserved
	}
	p.feed.failed(r.WatchId, r.CancelReason, r.CompactRevision, is(rpctypes.ErrGRPCPermissionDenied))
	return nil
}

// reportEvents first receives all fragments of a revision. If the proxy failed between two, no feed could continue.
func (p *proxyFeed) reportEvents(ctx context.Context, r *pb.WatchResponse) (err error) {
	fragments := []*pb.WatchResponse{r}
	for r.Fragment {
		if r, err = forward.Receive(ctx, p.upstream, &pb.WatchResponse{}); err != nil {
			return err
		}
		fragments = append(fragments, r)
	}
	p.feed.deliver(r.WatchId, r.Header.GetRevision(), func(id, next int64) {
		for _, r := range fragments {
			r.WatchId = id
			r.Events = slices.DeleteFunc(r.Events, func(e *mvccpb.Event) bool { return e.Kv.GetModRevision() < next })
			p.table.send(r, r.Header.GetRevision())
		}
	})
	return nil
}
