package rpc

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrency"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrencypb"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// queues is the state that the Lock and Election services share. It gives etcd's recipe (package concurrency)
// in-process access to the cluster.
type queues struct {
	config      *member.Config
	store       part.Store
	view        *part.View
	watches     *watch.Hub
	budget      *admit.Budget
	watchMemory *admit.WatchMemory
	reads       *reads.Barrier
	streams     *member.Streams
	access      *access.Checker
	responses   *admit.Reserver
	forwarder   *forward.Forwarder

	keys   *KVService
	leases *LeaseService
}

func newQueues(m *member.Member) *queues {
	return &queues{
		config: &m.Config, store: m.Store, view: m.View, watches: m.Watches, budget: m.Budget,
		watchMemory: m.WatchMemory, reads: m.Reads, streams: m.Streams, access: m.Access, responses: m.Responses,
		forwarder: m.Forwarder, keys: NewKVService(m), leases: NewLeaseService(m),
	}
}

// queueTTL is the TTL, in seconds, of the lease that is granted if a request has none. It is etcd's.
const queueTTL = 60

// lease returns the lease of a request. If the request names none, it grants one for a key in [key, end).
func (q *queues) lease(ctx context.Context, id int64, key, end []byte) (int64, error) {
	if id != 0 {
		return id, nil
	}
	if err := q.mayReadWrite(ctx, key, end); err != nil {
		return 0, err
	}
	grant := &pb.LeaseGrantRequest{TTL: queueTTL}
	r, err := writeStep(ctx, q, pb.Lease_LeaseGrant_FullMethodName, grant, q.leases.LeaseGrant)
	return r.GetID(), err
}

// enqueue adds a key to a queue. If the client disconnects meanwhile, the key is removed.
func (q *queues) enqueue(
	ctx context.Context, queue *concurrency.Queue, lease int64, value []byte,
) (*concurrency.Place, error) {
	prefix, end := queue.Keys()
	lease, err := q.lease(ctx, lease, prefix, end)
	if err != nil {
		return nil, err
	}
	entry, err := queue.Join(context.WithoutCancel(ctx), lease, value)
	if err != nil {
		return nil, err
	}
	if entry.Found && q.store.IsEnding(lease) { // Join has put nothing, so the store has not checked the lease
		return nil, rpctypes.ErrGRPCLeaseNotFound
	}
	if ctx.Err() != nil && !entry.Found {
		abandon(ctx, queue, entry)
		return nil, context.Cause(ctx)
	}
	return entry, nil
}

// awaitTurn waits until a key is the oldest of its queue. It returns errGone if the key was deleted meanwhile, even if
// another call has created it again.
func (q *queues) awaitTurn(
	ctx context.Context, queue *concurrency.Queue, entry *concurrency.Place, errGone error,
) (*pb.ResponseHeader, error) {
	err := queue.Wait(ctx, entry)
	var got *pb.RangeResponse
	if err == nil {
		got, err = q.Range(ctx, &pb.RangeRequest{Key: entry.Key})
	}
	if err != nil {
		abandon(ctx, queue, entry)
		return nil, err
	}
	if len(got.Kvs) == 0 || got.Kvs[0].CreateRevision != entry.Revision {
		return nil, errGone
	}
	return got.Header, nil
}

// abandon deletes the key of a call that has failed. If that fails too, the key expires with its lease.
func abandon(ctx context.Context, queue *concurrency.Queue, entry *concurrency.Place) {
	queue.Leave(context.WithoutCancel(ctx), entry)
}

// queueError returns the client's error for a lock or election call. As in etcd, any cluster error keeps its text but
// gets the code Unknown. Errors of the call itself are as for any other service.
func queueError(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		if _, ours := status.FromError(context.Cause(ctx)); ours { // this member canceled the call
			return context.Cause(ctx)
		}
		return etcdapi.ContextError(ctx)
	}
	if etcdapi.IsMemoryError(err) {
		return err
	}
	return status.Error(codes.Unknown, rpctypes.ErrorDesc(err))
}

// queueMethod describes a method that uses a queue.
func queueMethod[Request, Response any](
	s *queues, service, name string, handle func(context.Context, *Request) (*Response, error),
) grpc.MethodDesc {
	return etcdapi.UnaryMethod(service, name, func(ctx context.Context, r *Request) (*Response, error) {
		return inQueue(ctx, s, r, handle)
	})
}

func inQueue[Request, Response any](
	ctx context.Context, s *queues, r *Request, handle func(context.Context, *Request) (*Response, error),
) (*Response, error) {
	ctx, done, err := s.startWait(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	s.noteQueueKey(ctx, r)
	response, err := handle(ctx, r)
	return response, queueError(ctx, err)
}

func queueHeader(h *pb.ResponseHeader) *concurrencypb.ResponseHeader {
	return &concurrencypb.ResponseHeader{
		ClusterId: h.GetClusterId(), MemberId: h.GetMemberId(), Revision: h.GetRevision(), RaftTerm: h.GetRaftTerm(),
	}
}

func queueKeyValue(kv *mvccpb.KeyValue) *concurrencypb.KeyValue {
	return &concurrencypb.KeyValue{
		Key: kv.Key, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version,
		Value: kv.Value, Lease: kv.Lease,
	}
}

// startWait begins a stream for a call that alternates between reading and watching, as locks and elections do. Its
// context has a separate account, which queues.Watch empties, while the request stays charged to the call's.
func (s *queues) startWait(ctx context.Context) (_ context.Context, done func(), err error) {
	ctx, release := s.budget.WithOwnAccount(ctx)
	ctx, end, err := s.streams.Begin(ctx)
	return ctx, func() { end(); release() }, err
}
