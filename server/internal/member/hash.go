package member

import (
	"context"

	"github.com/balsa-raft/balsa/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func (s *Member) HashKVResponse(got kv.HashKVResponse) *pb.HashKVResponse {
	return &pb.HashKVResponse{
		Header: s.View.FillHeader(&pb.ResponseHeader{}, got.Revision),
		Hash:   got.Hash, CompactRevision: got.CompactRevision, HashRevision: got.HashRevision,
	}
}

// hashSemaphore allows one hash at a time. A hash needs memory for all versions of all keys, so concurrent ones could
// exhaust it.
type hashSemaphore chan struct{}

func newHashSemaphore() hashSemaphore { return make(hashSemaphore, 1) }

func (h hashSemaphore) Acquire(ctx context.Context) error {
	select {
	case h <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (h hashSemaphore) Release() { <-h }

// LocalHashKV hashes this member's own history, for the comparison with others.
func (s *Member) LocalHashKV(ctx context.Context, revision int64) (kv.HashKVResponse, error) {
	if err := s.Hashes.Acquire(ctx); err != nil {
		return kv.HashKVResponse{}, err
	}
	defer s.Hashes.Release()
	return s.Store.HashKV(revision)
}
