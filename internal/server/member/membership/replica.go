package membership

import (
	"context"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

func isPlainLearner(m node.Member) bool { return part.IsLearner(m) && !etcdapi.IsReplica(m) }

// PlainLearners counts the members that Config.MaxLearners limits.
func (r Roster) PlainLearners() (n int) {
	for _, m := range r.want {
		if isPlainLearner(m) {
			n++
		}
	}
	return n
}

// labelReplica makes a plain learner a replica. It is a change of its own, because the first label needs a response
// from every member, and a server must be able to join while one is down.
func (s *Manager) labelReplica(ctx context.Context, id uint64) error {
	return s.ChangeMembers(ctx, func(now Roster, _ bool) (node.Change, error) {
		switch {
		case now.Find(id) == nil:
			return node.Change{}, rpctypes.ErrGRPCMemberNotFound
		case !isPlainLearner(now.member(id)):
			return node.Change{}, nil
		}
		return node.Change{Members: now.With(id, func(m *node.Member) { m.Data = etcdapi.ReplicaLabel })}, nil
	})
}

// publishRole lets the others know that this learner is a replica, also while it is down.
func (s *Manager) publishRole(ctx context.Context) {
	if s.Replica {
		s.record(ctx, "the replica role", func() error { return s.labelReplica(ctx, s.ID) })
	}
}
