package server

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// Hash hashes everything that this member has applied. Members that have applied the same have the same hash.
func (s *maintenanceService) Hash(ctx context.Context, _ *pb.HashRequest) (*pb.HashResponse, error) {
	if err := s.hashes.begin(ctx); err != nil {
		return nil, etcdapi.ContextError(ctx)
	}
	defer s.hashes.end()
	revision, _ := s.store.Revision()
	hash := s.store.Hash()
	if hash == 0 && s.node.Err() != nil { // the store was closed meanwhile, or its disk has failed
		return nil, rpctypes.ErrGRPCStopped
	}
	return &pb.HashResponse{Hash: hash, Header: s.view.fill(&pb.ResponseHeader{}, revision)}, nil
}

// HashKV hashes the keys' history up to a revision, so that members can be compared.
func (s *maintenanceService) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	if err := s.hashes.begin(ctx); err != nil {
		return nil, etcdapi.ContextError(ctx)
	}
	defer s.hashes.end()
	got, err := s.store.HashKV(r.Revision)
	if err != nil {
		return nil, etcdapi.StoreError(err)
	}
	return s.hashKVResponse(got), nil
}

func (s *member) hashKVResponse(got kv.HashKVResponse) *pb.HashKVResponse {
	return &pb.HashKVResponse{
		Header: s.view.fill(&pb.ResponseHeader{}, got.Revision),
		Hash:   got.Hash, CompactRevision: got.CompactRevision, HashRevision: got.HashRevision,
	}
}

// hashes holds a token while a hash is made. A hash takes memory for all versions of all keys, so many at once
// could end the process.
type hashes chan struct{}

func newHashes() hashes { return make(hashes, 1) }

func (h hashes) begin(ctx context.Context) error {
	select {
	case h <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (h hashes) end() { <-h }

// peerHashes answers HashKV to other members, also as a learner.
type peerHashes struct {
	pb.UnimplementedMaintenanceServer
	*member
}

// HashKV waits for a revision that this member does not have yet. The member that asks has it, so it is committed.
func (s *peerHashes) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	if current, _ := s.store.Revision(); r.Revision > current {
		if _, err := s.node.Read(ctx, balsa.Linearizable); err != nil {
			return nil, etcdapi.ReadError(ctx, err)
		}
	}
	got, err := s.hashKV(ctx, r.Revision)
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return nil, etcdapi.ContextError(ctx)
	}
	if err != nil {
		return nil, etcdapi.StoreError(err)
	}
	return s.hashKVResponse(got), nil
}

// hashKV hashes this member's own history, for the comparison with others.
func (s *member) hashKV(ctx context.Context, revision int64) (kv.HashKVResponse, error) {
	if err := s.hashes.begin(ctx); err != nil {
		return kv.HashKVResponse{}, err
	}
	defer s.hashes.end()
	return s.store.HashKV(revision)
}
