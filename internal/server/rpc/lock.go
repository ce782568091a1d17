package rpc

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrency"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrencypb"
)

// ErrLockExpired has etcd's text.
var ErrLockExpired = errors.New("mutex: session is expired")

// lockService is etcd's v3lockpb.Lock: locks for clients that do not implement etcd's recipe themselves. A lock is a
// key in a queue. Clients that implement the recipe use the same queues.
type lockService struct{ *queues }

func (s *lockService) description() *grpc.ServiceDesc {
	const name = "v3lockpb.Lock"
	return &grpc.ServiceDesc{
		ServiceName: name,
		Methods: []grpc.MethodDesc{
			queueMethod(s.queues, name, "Lock", s.lock), queueMethod(s.queues, name, "Unlock", s.unlock),
		},
	}
}

// lock responds once the client holds the lock. If the client disconnects first, its key is deleted.
func (s *lockService) lock(ctx context.Context, r *concurrencypb.LockRequest) (*concurrencypb.LockResponse, error) {
	queue := concurrency.NewQueue(s.queues, string(r.Name))
	entry, err := s.enqueue(ctx, queue, r.Lease, nil)
	if err != nil {
		return nil, err
	}
	header := entry.Header
	if !entry.First {
		header, err = s.awaitTurn(ctx, queue, entry, ErrLockExpired)
		if err != nil {
			return nil, err
		}
	}
	return &concurrencypb.LockResponse{Header: queueHeader(header), Key: entry.Key}, nil
}

func (s *lockService) unlock(
	ctx context.Context, r *concurrencypb.UnlockRequest,
) (*concurrencypb.UnlockResponse, error) {
	got, err := s.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: r.Key})
	if err != nil {
		return nil, err
	}
	return &concurrencypb.UnlockResponse{Header: queueHeader(got.Header)}, nil
}
