package alarms

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Active returns the active alarms of one type, or all for NONE.
func Active(st interface{ Alarms() []kv.Alarm }, of pb.AlarmType) (found []*pb.AlarmMember) {
	for _, a := range st.Alarms() {
		if of == pb.AlarmType_NONE || of == pb.AlarmType(a.Type) {
			found = append(found, &pb.AlarmMember{MemberID: a.Member, Alarm: pb.AlarmType(a.Type)})
		}
	}
	return found
}

// Set raises or disarms an alarm for the whole cluster. It is idempotent, and returns errors for the client.
//
// At feature level 1 no alarm can be raised. Then there is none to disarm either.
func (s *Setter) Set(ctx context.Context, r kv.AlarmRequest) error {
	if err := r.Check(); err != nil {
		return etcdapi.StoreError(err)
	}
	waiting, cancel := callctx.Deadline(ctx, s.Timeout)
	defer cancel()
	if _, err := s.Node.Read(waiting, balsa.Linearizable); err != nil {
		return etcdapi.ReadError(ctx, err)
	}
	if s.Store.AlarmIs(r) {
		return nil
	}
	command := kv.Command{Alarm: &r}
	proposed, err := s.Levels.Check(ctx, command)
	if err != nil {
		return err
	}
	defer proposed()
	result, err := s.Node.Propose(waiting, command)
	if err != nil {
		return etcdapi.ProposeError(ctx, err)
	}
	if result.Value.Err != nil {
		return etcdapi.StoreError(result.Value.Err)
	}
	return nil
}
