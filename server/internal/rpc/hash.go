package rpc

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/member"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// Hash hashes everything that this member has applied. Members that have applied the same have the same hash.
func (s *MaintenanceService) Hash(ctx context.Context, _ *pb.HashRequest) (*pb.HashResponse, error) {
	if err := s.Hashes.Acquire(ctx); err != nil {
		return nil, etcdapi.ContextError(ctx)
	}
	defer s.Hashes.Release()
	revision, _ := s.Store.Revision()
	hash := s.Store.Hash()
	if hash == 0 && s.Node.Err() != nil { // the store was closed meanwhile, or its disk has failed
		return nil, rpctypes.ErrGRPCStopped
	}
	return &pb.HashResponse{Hash: hash, Header: s.View.FillHeader(&pb.ResponseHeader{}, revision)}, nil
}

// HashKV hashes the keys' history up to a revision, so that members can be compared.
func (s *MaintenanceService) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	if err := s.Hashes.Acquire(ctx); err != nil {
		return nil, etcdapi.ContextError(ctx)
	}
	defer s.Hashes.Release()
	got, err := s.Store.HashKV(r.Revision)
	if err != nil {
		return nil, etcdapi.StoreError(err)
	}
	return s.HashKVResponse(got), nil
}

// peerHashService serves HashKV to other members, also on a learner.
type peerHashService struct {
	pb.UnimplementedMaintenanceServer
	*member.Member
}

// HashKV waits for a revision that this member does not have yet. The member that asks has it, so it is committed.
func (s *peerHashService) HashKV(ctx context.Context, r *pb.HashKVRequest) (*pb.HashKVResponse, error) {
	if current, _ := s.Store.Revision(); r.Revision > current {
		if _, err := s.Node.Read(ctx, balsa.Linearizable); err != nil {
			return nil, etcdapi.ReadError(ctx, err)
		}
	}
	got, err := s.LocalHashKV(ctx, r.Revision)
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return nil, etcdapi.ContextError(ctx)
	}
	if err != nil {
		return nil, etcdapi.StoreError(err)
	}
	return s.HashKVResponse(got), nil
}
