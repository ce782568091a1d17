package rpc

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/member"
)

// joinService is the part of etcdserverpb.Cluster that a server with a peer certificate needs to join. It asks for no
// login: a server that may open a peer stream can already act as a member.
type joinService struct {
	*clusterService
	audit *audit.Auditor
}

func newJoinService(m *member.Member) joinService {
	return joinService{newClusterService(m), m.Config.Audit}
}

func (s joinService) MemberList(ctx context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	if err := s.reads.RequireLeader(ctx); err != nil {
		return nil, err
	}
	return s.clusterService.MemberList(ctx, r)
}

func (s joinService) MemberAdd(ctx context.Context, r *pb.MemberAddRequest) (*pb.MemberAddResponse, error) {
	began := time.Now()
	response, err := s.clusterService.MemberAdd(ctx, r)
	s.audit.CallEnded(&rpcinfo.Call{
		Ctx: ctx, Method: pb.Cluster_MemberAdd_FullMethodName, Request: r, Response: response, Err: err,
		Took: time.Since(began),
	})
	return response, err
}
