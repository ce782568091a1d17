package rpc

import (
	"context"

	"github.com/balsa-raft/balsa/server/internal/member"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// clusterService is etcdserverpb.Cluster. As in etcd, its headers carry no revision. Each method works on any member.
type clusterService struct {
	pb.UnimplementedClusterServer
	*member.Member
}

func (s *clusterService) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if err := s.AwaitReadable(ctx, !r.Linearizable); err != nil {
		return nil, err
	}
	s.SetMembershipHeader(ctx)
	return &pb.MemberListResponse{Header: s.header(), Members: s.Roster().Members}, nil
}

func (s *clusterService) header() *pb.ResponseHeader {
	return s.View.FillHeader(&pb.ResponseHeader{}, 0)
}

func (s *clusterService) MemberAdd(ctx context.Context, r *pb.MemberAddRequest) (*pb.MemberAddResponse, error) {
	added, err := s.AddMember(ctx, r)
	if err != nil {
		return nil, err
	}
	return &pb.MemberAddResponse{Header: s.header(), Member: added, Members: s.Roster().Members}, nil
}

func (s *clusterService) MemberRemove(
	ctx context.Context, r *pb.MemberRemoveRequest,
) (*pb.MemberRemoveResponse, error) {
	if err := s.RemoveMember(ctx, r.ID); err != nil {
		return nil, err
	}
	return &pb.MemberRemoveResponse{Header: s.header(), Members: s.Roster().Members}, nil
}

func (s *clusterService) MemberPromote(
	ctx context.Context, r *pb.MemberPromoteRequest,
) (*pb.MemberPromoteResponse, error) {
	if err := s.PromoteMember(ctx, r.ID); err != nil {
		return nil, err
	}
	return &pb.MemberPromoteResponse{Header: s.header(), Members: s.Roster().Members}, nil
}

func (s *clusterService) MemberUpdate(
	ctx context.Context, r *pb.MemberUpdateRequest,
) (*pb.MemberUpdateResponse, error) {
	if err := s.UpdateMember(ctx, r); err != nil {
		return nil, err
	}
	return &pb.MemberUpdateResponse{Header: s.header(), Members: s.Roster().Members}, nil
}
