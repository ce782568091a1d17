package server

import (
	"context"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// maintenanceService is etcdserverpb.Maintenance.
type maintenanceService struct {
	pb.UnimplementedMaintenanceServer
	*member
	snapshots *snapshotter
}

// Status answers from what this member knows, with or without a leader.
func (s *maintenanceService) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	if err := s.awaitStart(ctx); err != nil {
		return nil, err
	}
	st := s.node.Status()
	revision, _ := s.store.Revision()
	size := max(1, s.store.Size()) // etcdctl divides by it
	isThisLearner := func(m balsa.Member) bool { return m.ID == st.ID && isLearner(m) }
	response := &pb.StatusResponse{
		Header:  s.view.fill(&pb.ResponseHeader{}, revision),
		Version: EtcdVersion, StorageVersion: etcdapi.ClusterVersion,
		DbSize: size, DbSizeInUse: size, DbSizeQuota: s.quota.limit,
		Leader: uint64(st.Leader), RaftTerm: uint64(st.Term),
		RaftIndex: uint64(st.CommitIndex), RaftAppliedIndex: uint64(st.AppliedIndex),
		DowngradeInfo: s.downgradeInfo(), IsLearner: slices.ContainsFunc(st.Members, isThisLearner),
	}
	s.tellChange(ctx)
	s.tellLevels(ctx)
	response.Header.RaftTerm = response.RaftTerm // the header's may be older by viewAgeMax
	if st.Leader == 0 {
		response.Errors = append(response.Errors, "etcdserver: no leader")
	}
	for _, a := range alarmsOf(s.store, pb.AlarmType_NONE) {
		response.Errors = append(response.Errors, fmt.Sprintf("memberID:%d alarm:%s", a.MemberID, a.Alarm))
	}
	if r := s.quota.disk.Status(); r.IsInsufficient() {
		response.Errors = append(response.Errors, "balsa: "+r.String())
	}
	if st.Unsafe != "" {
		response.Errors = append(response.Errors, "balsa: unsafe: "+unsafeOf(st))
	}
	if err := s.node.Behind(); err != nil { // then the revision may be lower than one that this member has served
		response.Errors = append(response.Errors, err.Error())
	}
	return response, nil
}

// MoveLeader hands the lead over to a voter. As in etcd, only the leader does it, and the answer has no header.
func (s *maintenanceService) MoveLeader(ctx context.Context, r *pb.MoveLeaderRequest) (*pb.MoveLeaderResponse, error) {
	if err := s.moveLeader(ctx, balsa.NodeID(r.TargetID)); err != nil {
		return nil, err
	}
	return &pb.MoveLeaderResponse{}, nil
}

func (s *maintenanceService) moveLeader(ctx context.Context, to balsa.NodeID) error {
	st := s.node.Status()
	switch {
	case st.Leader != st.ID:
		return rpctypes.ErrGRPCNotLeader
	case !slices.ContainsFunc(st.Members, func(m balsa.Member) bool { return m.ID == to && !m.Learner && !m.Leaving }):
		return rpctypes.ErrGRPCBadLeaderTransferee
	case to == st.ID:
		return nil
	}
	waiting, cancel := s.deadline(ctx)
	defer cancel()
	if err := s.node.Transfer(waiting, to); err != nil {
		return etcdapi.TransferError(ctx, err)
	}
	if leader := s.node.Status().Leader; leader != to {
		return status.Errorf(codes.Aborted, "balsa: member %s leads now, and not the one that was asked for",
			etcdapi.HexID(uint64(leader)))
	}
	return nil
}

// Defragment has nothing to do, because memory is freed anyway: see trimStore. As in etcd the answer has no
// header.
func (s *maintenanceService) Defragment(context.Context, *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	return &pb.DefragmentResponse{}, nil
}
