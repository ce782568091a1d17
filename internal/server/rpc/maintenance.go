package rpc

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/semaphore"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/levels"
	"github.com/balsa-raft/balsa/internal/server/member/membership"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Alarm lists, raises or disarms alarms. As in etcd, disarming an inactive alarm is not an error.
func (s *MaintenanceService) Alarm(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if err := s.reads.AwaitReadable(ctx, false); err != nil {
		return nil, err
	}
	response := &pb.AlarmResponse{}
	requested := kv.Alarm{Type: kv.AlarmType(r.Alarm), Member: r.MemberID}
	was := slices.Contains(s.store.Alarms(), requested)
	switch {
	case r.Action == pb.AlarmRequest_GET:
		response.Alarms = alarms.Active(s.store, r.Alarm)
	case r.Action != pb.AlarmRequest_ACTIVATE && r.Action != pb.AlarmRequest_DEACTIVATE:
		return nil, status.Errorf(codes.InvalidArgument, "balsa: unknown alarm action %d", r.Action)
	case r.Alarm == pb.AlarmType_NONE: // a no-op, as in etcd
	default:
		off := r.Action == pb.AlarmRequest_DEACTIVATE
		if err := s.alarms.Set(ctx, kv.AlarmRequest{Alarm: requested, Off: off}); err != nil {
			return nil, err
		}
		if was || !off {
			response.Alarms = []*pb.AlarmMember{{MemberID: r.MemberID, Alarm: r.Alarm}}
		}
	}
	revision, _ := s.store.Revision()
	response.Header = s.view.FillHeader(&pb.ResponseHeader{}, revision)
	return response, nil
}

// MaintenanceService is etcdserverpb.Maintenance.
type MaintenanceService struct {
	pb.UnimplementedMaintenanceServer
	config     *member.Config
	node       part.Node
	store      part.Store
	view       *part.View
	hashes     semaphore.Semaphore
	reads      *reads.Barrier
	levels     *levels.Gate
	alarms     *alarms.Setter
	membership *membership.Manager

	status    *statusBuilder
	snapshots *snapshotter
	recent    recentHashes // guarded by hashes
}

// NewMaintenanceService returns the service of a member.
func NewMaintenanceService(m *member.Member, start func(func())) *MaintenanceService {
	return &MaintenanceService{
		config: &m.Config, node: m.Node, store: m.Store, view: m.View, hashes: m.Hashes, reads: m.Reads,
		levels: m.Levels, alarms: m.Alarms, membership: m.Membership, status: newStatusBuilder(m),
		snapshots: NewSnapshotter(m, start),
	}
}

// Status responds from local state, with or without a leader.
func (s *MaintenanceService) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	if err := s.reads.AwaitStart(ctx); err != nil {
		return nil, err
	}
	s.membership.SetHeader(ctx)
	s.levels.SetHeader(ctx)
	var active []string
	for _, a := range alarms.Active(s.store, pb.AlarmType_NONE) {
		active = append(active, etcdapi.StatusAlarm{Member: a.MemberID, Type: a.Alarm.String()}.String())
	}
	revision, _ := s.store.Revision()
	return s.status.build(ctx, revision, active), nil
}

// MoveLeader transfers leadership to a voter. As in etcd, only the leader serves it, and the response has no header.
func (s *MaintenanceService) MoveLeader(ctx context.Context, r *pb.MoveLeaderRequest) (*pb.MoveLeaderResponse, error) {
	if err := s.moveLeader(ctx, balsa.NodeID(r.TargetID)); err != nil {
		return nil, err
	}
	return &pb.MoveLeaderResponse{}, nil
}

func (s *MaintenanceService) moveLeader(ctx context.Context, to balsa.NodeID) error {
	st := s.node.Status()
	switch {
	case st.Leader != st.ID:
		return rpctypes.ErrGRPCNotLeader
	case !slices.ContainsFunc(st.Members, func(m node.Member) bool { return m.ID == to && !m.Learner && !m.Leaving }):
		return rpctypes.ErrGRPCBadLeaderTransferee
	case to == st.ID:
		return nil
	}
	waiting, cancel := callctx.Deadline(ctx, s.config.Timeout)
	defer cancel()
	if err := s.node.TransferLeadership(waiting, to); err != nil {
		return etcdapi.TransferError(ctx, err)
	}
	after := s.node.Status()
	if after.Leader != to {
		return status.Errorf(codes.Aborted, "balsa: member %s became leader instead of the requested one",
			etcdapi.HexID(uint64(after.Leader)))
	}
	s.membership.Requested.Add(after.Term)
	return nil
}

// Defragment does nothing, because space is reclaimed continuously. As in etcd, the response has no header.
func (s *MaintenanceService) Defragment(context.Context, *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	return &pb.DefragmentResponse{}, nil
}
