package rpc

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/membership"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/rpc/surveyor"
)

// clusterService is etcdserverpb.Cluster. As in etcd, its headers carry no revision. Each method works on any member.
type clusterService struct {
	pb.UnimplementedClusterServer
	view       *part.View
	reads      *reads.Barrier
	membership *membership.Manager
	survey     membership.Surveyor
}

func newClusterService(m *member.Member) *clusterService {
	return &clusterService{view: m.View, reads: m.Reads, membership: m.Membership, survey: surveyor.Surveyor(m)}
}

func (s *clusterService) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if err := s.reads.AwaitReadable(ctx, !r.Linearizable); err != nil {
		return nil, err
	}
	s.membership.SetHeader(ctx)
	return &pb.MemberListResponse{Header: s.header(), Members: s.membership.Roster().Members}, nil
}

func (s *clusterService) header() *pb.ResponseHeader {
	return s.view.FillHeader(&pb.ResponseHeader{}, 0)
}

func (s *clusterService) MemberAdd(ctx context.Context, r *pb.MemberAddRequest) (*pb.MemberAddResponse, error) {
	added, err := s.membership.Add(ctx, r)
	if err != nil {
		return nil, err
	}
	return &pb.MemberAddResponse{Header: s.header(), Member: added, Members: s.membership.Roster().Members}, nil
}

func (s *clusterService) MemberRemove(
	ctx context.Context, r *pb.MemberRemoveRequest,
) (*pb.MemberRemoveResponse, error) {
	if err := s.membership.Remove(ctx, r.ID); err != nil {
		return nil, err
	}
	return &pb.MemberRemoveResponse{Header: s.header(), Members: s.membership.Roster().Members}, nil
}

func (s *clusterService) MemberPromote(
	ctx context.Context, r *pb.MemberPromoteRequest,
) (*pb.MemberPromoteResponse, error) {
	if err := s.membership.Promote(ctx, r.ID); err != nil {
		return nil, err
	}
	return &pb.MemberPromoteResponse{Header: s.header(), Members: s.membership.Roster().Members}, nil
}

func (s *clusterService) MemberUpdate(
	ctx context.Context, r *pb.MemberUpdateRequest,
) (*pb.MemberUpdateResponse, error) {
	if err := s.update(ctx, r); err != nil {
		return nil, err
	}
	return &pb.MemberUpdateResponse{Header: s.header(), Members: s.membership.Roster().Members}, nil
}

func (s *clusterService) update(ctx context.Context, r *pb.MemberUpdateRequest) error {
	if voters, ok := etcdapi.RequestedVoters(ctx); ok {
		return s.membership.SetVoters(ctx, r, voters, s.survey)
	}
	return s.membership.Update(ctx, r)
}
