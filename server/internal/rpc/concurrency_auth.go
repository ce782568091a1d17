package rpc

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/memory"
)

// A lock or an election reads and writes keys on behalf of its user. It bypasses the gRPC server for that, so its
// permissions are checked here. Apply checks writes again, but by then they are in the Raft log.

// Range is KVService.Range for the user of the lock or the election.
func (q *queues) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	// An observer of an election reads for as long as it is connected, so the charges would add up.
	account := memory.Of(ctx)
	defer func(used int64) { account.Give(max(0, account.Used()-used)) }(account.Used())
	before := q.Store.Auth()
	if err := q.AuthorizeOperation(ctx, r); err != nil {
		return nil, err
	}
	response, err := q.KVService.Range(ctx, r)
	if err == nil && q.Store.Auth() != before {
		err = q.AuthorizeOperation(ctx, r)
	}
	if err != nil {
		return nil, err
	}
	return response, nil
}

// Txn is KVService.Txn for the user of the lock or the election.
func (q *queues) Txn(ctx context.Context, r *pb.TxnRequest) (*pb.TxnResponse, error) {
	if err := q.AuthorizeOperation(ctx, r); err != nil {
		return nil, err
	}
	return q.KVService.Txn(ctx, r)
}

// DeleteRange is KVService.DeleteRange for the user of the lock.
func (q *queues) DeleteRange(ctx context.Context, r *pb.DeleteRangeRequest) (*pb.DeleteRangeResponse, error) {
	if err := q.AuthorizeOperation(ctx, r); err != nil {
		return nil, err
	}
	return q.KVService.DeleteRange(ctx, r)
}

// mayReadWrite returns an error unless the user may read and write a key, or with end a range.
func (q *queues) mayReadWrite(ctx context.Context, key, end []byte) error {
	// A delete with PrevKv needs both permissions.
	return q.AuthorizeOperation(ctx, &pb.DeleteRangeRequest{Key: key, RangeEnd: end, PrevKv: true})
}
