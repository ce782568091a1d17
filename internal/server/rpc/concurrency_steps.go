package rpc

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrency"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// A lock or an election reads, watches and writes keys on behalf of its user. Each of these steps takes the route of
// its time. A local one bypasses the gRPC server, so its permissions are checked here. Apply checks writes again, but
// by then they are in the Raft log.

var _ concurrency.Cluster = (*queues)(nil)

// Range implements concurrency.Cluster.
func (q *queues) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	return forward.Step[*pb.RangeResponse]{
		Local: func(ctx context.Context) (*pb.RangeResponse, error) { return q.rangeLocally(ctx, r) },
		AtProxy: func(ctx context.Context, p forward.Client) (*pb.RangeResponse, error) {
			reply := p.Call(ctx, pb.KV_Range_FullMethodName, r)
			return forward.DecodeReply(ctx, q.forwarder, reply, &pb.RangeResponse{})
		},
	}.Run(ctx, q.forwarder)
}

func (q *queues) rangeLocally(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	ctx, done := q.budget.WithOwnAccount(ctx) // an observer reads for as long as it is connected
	defer done()
	before := q.store.Auth()
	if err := q.access.AuthorizeOperation(ctx, r); err != nil {
		return nil, err
	}
	response, err := q.keys.Range(ctx, r)
	if err == nil && q.store.Auth() != before {
		err = q.access.AuthorizeOperation(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	return response, nil
}

// Watch implements concurrency.Cluster. The request must have a start revision.
func (q *queues) Watch(ctx context.Context, r *pb.WatchCreateRequest, visit func(*pb.WatchResponse) bool) error {
	budget.Of(ctx).Keep(0) // the call's earlier responses are garbage, and the wait may last for hours
	bytes := admit.WatchStreamBytes + admit.WatcherCost(r.Key, r.RangeEnd)
	charged := q.watchMemory.For(budget.Of(ctx).Client())
	if err := charged.AddWatcher(bytes); err != nil {
		return err
	}
	defer charged.RemoveWatcher(bytes)
	for start := r.StartRevision; ; {
		r := &pb.WatchCreateRequest{Key: r.Key, RangeEnd: r.RangeEnd, StartRevision: start}
		response, err := forward.Step[*pb.WatchResponse]{
			Local: func(ctx context.Context) (*pb.WatchResponse, error) { return q.firstEvents(ctx, r) },
			AtProxy: func(ctx context.Context, p forward.Client) (*pb.WatchResponse, error) {
				return firstEventsAt(ctx, p, r)
			},
		}.Run(ctx, q.forwarder)
		if err != nil || !visit(response) {
			return err
		}
		start = response.Events[len(response.Events)-1].Kv.ModRevision + 1
	}
}

// firstEvents returns a watcher's first response with events.
func (q *queues) firstEvents(ctx context.Context, r *pb.WatchCreateRequest) (*pb.WatchResponse, error) {
	stream := q.watches.NewStream(q.config.MaxRequestBytes)
	defer stream.Close()
	charged := q.watchMemory.For(budget.Of(ctx).Client())
	stream.ChargeTo(charged)
	if _, _, err := stream.Create(watch.Request{Key: r.Key, RangeEnd: r.RangeEnd, Start: r.StartRevision}); err != nil {
		return nil, err
	}
	for waits := (admit.Stall{ClientWatchMemory: charged}); ; {
		next, ok, again, err := waits.Next(stream)
		switch {
		case err != nil:
			return nil, err
		case ok && next.Compacted != 0:
			return nil, concurrency.ErrCompacted
		case ok:
			if err := q.access.AuthorizeOperation(ctx, r); err != nil { // after the read: see kv.Store.Auth
				return nil, err
			}
			return q.watchResponse(&next)
		}
		select {
		case <-again:
		case <-stream.Wake():
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

func (q *queues) watchResponse(r *watch.Response) (*pb.WatchResponse, error) {
	events := make([]byte, 0, r.Bytes)
	for _, e := range r.Events {
		events = e.AppendField(events, false)
	}
	response := &pb.WatchResponse{}
	if err := proto.Unmarshal(events, response); err != nil {
		return nil, err
	}
	response.Header = q.view.FillHeader(&pb.ResponseHeader{}, r.Revision)
	return response, nil
}

func firstEventsAt(ctx context.Context, p forward.Client, r *pb.WatchCreateRequest) (*pb.WatchResponse, error) {
	upstream, err := p.Open(ctx, pb.Watch_Watch_FullMethodName)
	if err != nil {
		return nil, err
	}
	upstream.SendMsg(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}})
	for {
		switch response, err := forward.Receive(ctx, upstream, &pb.WatchResponse{}); {
		case response.CompactRevision != 0:
			return nil, concurrency.ErrCompacted
		case err != nil, response.Canceled:
			return nil, forward.ErrUnserved
		case len(response.Events) > 0:
			p.Reads.NoteRelayed(reads.Position{Revision: response.Header.GetRevision()})
			return response, nil
		}
	}
}

// Txn implements concurrency.Cluster.
func (q *queues) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	return writeStep(ctx, q, pb.KV_Txn_FullMethodName, r, q.keys.Txn)
}

// DeleteRange is KVService.DeleteRange for the user of the lock.
func (q *queues) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	return writeStep(ctx, q, pb.KV_DeleteRange_FullMethodName, r, q.keys.DeleteRange)
}

// mayReadWrite returns an error unless the user may read and write a key, or with end a range.
func (q *queues) mayReadWrite(ctx context.Context, key, end []byte) error {
	needsBoth := &pb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: true}
	if q.forwarder.RouteOf(ctx) == nil || !q.access.IsDeniedLocally(ctx, rpcinfo.PerMessage, needsBoth) {
		return q.access.AuthorizeOperation(ctx, needsBoth)
	}
	// The proxy authorizes both branches. Without a comparison, this one never runs.
	never := []*pb.RequestOp{{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: needsBoth}}}
	_, err := q.Txn(ctx, &pb.TxnRequest{Failure: never})
	return err
}

// stepKeyBytesMax truncates the key for the proxy's audit log, which must fit in a header.
const stepKeyBytesMax = 1 << 10

// writeStep has the proxy propose a write. Without one, it calls handle.
func writeStep[Request, Response proto.Message](
	ctx context.Context, q *queues, method string, r Request, handle func(context.Context, Request) (Response, error),
) (none Response, _ error) {
	hasKeys := method != pb.Lease_LeaseGrant_FullMethodName
	if route := q.forwarder.RouteOf(ctx); route != nil {
		w := forward.NewWrite(q.forwarder.NewClient(ctx, route), method, r)
		note := audit.NoteOf(ctx)
		if hasKeys {
			w.Origin.StepOf, _ = grpc.Method(ctx)
			w.Origin.StepKey = note.Key[:min(len(note.Key), stepKeyBytesMax)]
		}
		got, err := w.Run(ctx, func(r *forward.Reply) (any, error) {
			note.User = forward.UserOf(r.Trailer)
			response, err := forward.DecodeReply(ctx, q.forwarder, r, none.ProtoReflect().New().Interface())
			if err != r.Err {
				return nil, q.responses.Dropped(ctx, err)
			}
			return response, err
		}, func(ctx context.Context, r any) (any, error) { return handle(ctx, r.(Request)) })
		if response, _ := got.(Response); err != forward.ErrUnserved {
			return response, err
		}
	}
	if hasKeys {
		if err := q.access.AuthorizeOperation(ctx, r); err != nil {
			return none, err
		}
	}
	return handle(ctx, r)
}
