package instance

import (
	"context"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/membership"
)

// AddReplica adds a replica through s, unless it is a member. It is for "balsa dev", which chooses its members' IDs,
// and has no password for MemberAdd.
func (s *Server) AddReplica(ctx context.Context, id uint64, address string) error {
	return s.member.Membership.ChangeMembers(ctx, func(now membership.Roster, _ bool) (node.Change, error) {
		if now.Find(id) != nil {
			return node.Change{}, nil
		}
		joining := node.Member{ID: balsa.NodeID(id), Address: address, Learner: true, Data: etcdapi.ReplicaLabel}
		return node.Change{Members: append(now.Without(id), joining)}, nil
	})
}
