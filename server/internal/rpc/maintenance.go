package rpc

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/member"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Alarm lists, raises or disarms alarms. As in etcd, disarming an inactive alarm is not an error.
func (s *MaintenanceService) Alarm(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if err := s.AwaitReadable(ctx, false); err != nil {
		return nil, err
	}
	response := &pb.AlarmResponse{}
	requested := kv.Alarm{Type: kv.AlarmType(r.Alarm), Member: r.MemberID}
	was := slices.Contains(s.Store.Alarms(), requested)
	switch {
	case r.Action == pb.AlarmRequest_GET:
		response.Alarms = member.AlarmsOf(s.Store, r.Alarm)
	case r.Action != pb.AlarmRequest_ACTIVATE && r.Action != pb.AlarmRequest_DEACTIVATE:
		return nil, status.Errorf(codes.InvalidArgument, "balsa: unknown alarm action %d", r.Action)
	case r.Alarm == pb.AlarmType_NONE: // a no-op, as in etcd
	default:
		off := r.Action == pb.AlarmRequest_DEACTIVATE
		if err := s.SetAlarm(ctx, kv.AlarmRequest{Alarm: requested, Off: off}); err != nil {
			return nil, err
		}
		if was || !off {
			response.Alarms = []*pb.AlarmMember{{MemberID: r.MemberID, Alarm: r.Alarm}}
		}
	}
	revision, _ := s.Store.Revision()
	response.Header = s.View.FillHeader(&pb.ResponseHeader{}, revision)
	return response, nil
}

// MaintenanceService is etcdserverpb.Maintenance.
type MaintenanceService struct {
	pb.UnimplementedMaintenanceServer
	*member.Member
	snapshots *snapshotter
	hashes    recentHashes // guarded by Member.Hashes
}

// Status responds from local state, with or without a leader.
func (s *MaintenanceService) Status(ctx context.Context, _ *pb.StatusRequest) (*pb.StatusResponse, error) {
	if err := s.AwaitStart(ctx); err != nil {
		return nil, err
	}
	s.SetMembershipHeader(ctx)
	s.SetLevelHeader(ctx)
	var alarms []string
	for _, a := range member.AlarmsOf(s.Store, pb.AlarmType_NONE) {
		alarms = append(alarms, fmt.Sprintf("%s%d alarm:%s", alarmPrefix, a.MemberID, a.Alarm))
	}
	revision, _ := s.Store.Revision()
	return statusOf(ctx, s.Member, revision, alarms, s.DowngradeInfo()), nil
}

// alarmPrefix starts an alarm among the errors of a status.
const alarmPrefix = "memberID:"

// statusFromProxy returns this member's status, with the revision and the alarms that its clients see at the proxy.
func statusFromProxy(ctx context.Context, s *member.Member, ofProxy *pb.StatusResponse) *pb.StatusResponse {
	alarms := slices.DeleteFunc(ofProxy.Errors, func(e string) bool { return !strings.HasPrefix(e, alarmPrefix) })
	return statusOf(ctx, s, ofProxy.Header.GetRevision(), alarms, ofProxy.DowngradeInfo)
}

// statusOf must not take the store's lock, or the status of a degraded member would hang.
func statusOf(
	ctx context.Context, s *member.Member, revision int64, alarms []string, downgrade *pb.DowngradeInfo,
) *pb.StatusResponse {
	st := s.Node.Status()
	size := max(1, s.Store.Size()) // etcdctl divides by it
	isThisLearner := func(m balsa.Member) bool { return m.ID == st.ID && member.IsLearner(m) }
	response := &pb.StatusResponse{
		Header:  s.View.FillHeader(&pb.ResponseHeader{}, revision),
		Version: etcdapi.EtcdVersion, StorageVersion: etcdapi.ClusterVersion,
		DbSize: size, DbSizeInUse: size, DbSizeQuota: s.Quota.Effective(size),
		Leader: uint64(st.Leader), RaftTerm: uint64(st.Term),
		RaftIndex: uint64(st.CommitIndex), RaftAppliedIndex: uint64(st.AppliedIndex),
		DowngradeInfo: downgrade, IsLearner: slices.ContainsFunc(st.Members, isThisLearner),
	}
	member.SetBackupHeader(ctx, st.Archive)
	response.Header.RaftTerm = response.RaftTerm // the header's may be older by ViewAgeMax
	for _, fault := range s.Faults(st).All() {
		response.Errors = append(response.Errors, fault.Error())
	}
	response.Errors = append(response.Errors, alarms...)
	if r := s.Quota.Disk.Status(); r.IsInsufficient() {
		response.Errors = append(response.Errors, "balsa: "+r.String())
	}
	if unsafe := s.Unsafe(st); unsafe != "" {
		response.Errors = append(response.Errors, "balsa: unsafe: "+unsafe)
	}
	return response
}

// MoveLeader transfers leadership to a voter. As in etcd, only the leader serves it, and the response has no header.
func (s *MaintenanceService) MoveLeader(ctx context.Context, r *pb.MoveLeaderRequest) (*pb.MoveLeaderResponse, error) {
	if err := s.moveLeader(ctx, balsa.NodeID(r.TargetID)); err != nil {
		return nil, err
	}
	return &pb.MoveLeaderResponse{}, nil
}

func (s *MaintenanceService) moveLeader(ctx context.Context, to balsa.NodeID) error {
	st := s.Node.Status()
	switch {
	case st.Leader != st.ID:
		return rpctypes.ErrGRPCNotLeader
	case !slices.ContainsFunc(st.Members, func(m balsa.Member) bool { return m.ID == to && !m.Learner && !m.Leaving }):
		return rpctypes.ErrGRPCBadLeaderTransferee
	case to == st.ID:
		return nil
	}
	waiting, cancel := s.Deadline(ctx)
	defer cancel()
	if err := s.Node.TransferLeadership(waiting, to); err != nil {
		return etcdapi.TransferError(ctx, err)
	}
	if leader := s.Node.Status().Leader; leader != to {
		return status.Errorf(codes.Aborted, "balsa: member %s became leader instead of the requested one",
			etcdapi.HexID(uint64(leader)))
	}
	return nil
}

// Defragment does nothing, because space is reclaimed continuously. As in etcd, the response has no header.
func (s *MaintenanceService) Defragment(context.Context, *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	return &pb.DefragmentResponse{}, nil
}

// Downgrade responds as etcd does. It has its own error texts only where Balsa's store prevents a downgrade.
func (s *MaintenanceService) Downgrade(ctx context.Context, r *pb.DowngradeRequest) (*pb.DowngradeResponse, error) {
	if err := s.HandleDowngrade(ctx, r); err != nil {
		return nil, err
	}
	revision, _ := s.Store.Revision()
	return &pb.DowngradeResponse{Header: s.View.FillHeader(&pb.ResponseHeader{}, revision),
		Version: etcdapi.ShortClusterVersion}, nil
}
