package server

import (
	"context"
	"slices"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Alarm lists alarms, raises one or ends one. As in etcd, it is no error to end an alarm that is not on.
func (s *maintenanceService) Alarm(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if err := s.ready(ctx, false); err != nil {
		return nil, err
	}
	response := &pb.AlarmResponse{}
	asked := kv.Alarm{Type: kv.AlarmType(r.Alarm), Member: r.MemberID}
	was := slices.Contains(s.store.Alarms(), asked)
	switch {
	case r.Action == pb.AlarmRequest_GET:
		response.Alarms = alarmsOf(s.store, r.Alarm)
	case r.Action != pb.AlarmRequest_ACTIVATE && r.Action != pb.AlarmRequest_DEACTIVATE:
		return nil, status.Errorf(codes.InvalidArgument, "balsa: %d is no action for alarms", r.Action)
	case r.Alarm == pb.AlarmType_NONE: // as in etcd, nothing is asked for
	default:
		off := r.Action == pb.AlarmRequest_DEACTIVATE
		if err := s.setAlarm(ctx, kv.AlarmRequest{Alarm: asked, Off: off}); err != nil {
			return nil, err
		}
		if was || !off {
			response.Alarms = []*pb.AlarmMember{{MemberID: r.MemberID, Alarm: r.Alarm}}
		}
	}
	revision, _ := s.store.Revision()
	response.Header = s.view.fill(&pb.ResponseHeader{}, revision)
	return response, nil
}

// alarmsOf returns the alarms of one type that this member knows of. The type NONE stands for all.
func alarmsOf(st raftnode.Store, of pb.AlarmType) (found []*pb.AlarmMember) {
	for _, a := range st.Alarms() {
		if of == pb.AlarmType_NONE || of == pb.AlarmType(a.Type) {
			found = append(found, &pb.AlarmMember{MemberID: a.Member, Alarm: pb.AlarmType(a.Type)})
		}
	}
	return found
}

// setAlarm raises or ends an alarm for the whole cluster, unless that is so already. Its errors are the client's.
//
// While a member runs 0.1.0, no alarm can be raised, because 0.1.0 cannot read it in the log.
// Then there is no alarm to end, either.
func (s *member) setAlarm(ctx context.Context, r kv.AlarmRequest) error {
	if err := r.Check(); err != nil {
		return etcdapi.StoreError(err)
	}
	waiting, cancel := s.deadline(ctx)
	defer cancel()
	if _, err := s.node.Read(waiting, balsa.Linearizable); err != nil {
		return etcdapi.ReadError(ctx, err)
	}
	if s.store.AlarmIs(r) {
		return nil
	}
	command := kv.Command{Alarm: &r}
	proposed, err := s.mayPropose(ctx, command)
	if err != nil {
		return err
	}
	defer proposed()
	result, err := s.node.Propose(waiting, command)
	if err != nil {
		return etcdapi.ProposeError(ctx, err)
	}
	if result.Value.Err != nil {
		return etcdapi.StoreError(result.Value.Err)
	}
	return nil
}
