package membership

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// updatePriority serves a MemberUpdate that has etcdapi.MetadataPriority.
func (s *Manager) updatePriority(ctx context.Context, r *pb.MemberUpdateRequest, text string) error {
	wanted, err := etcdapi.ParsePriority(text)
	switch {
	case err != nil:
		return status.Errorf(codes.InvalidArgument, "balsa: %s is %q: it %v", etcdapi.MetadataPriority, text, err)
	case len(r.PeerURLs) > 0:
		return status.Error(codes.InvalidArgument, "balsa: update the priority and the peer URLs in separate calls")
	}
	return s.setPriority(ctx, r.ID, wanted)
}

func (s *Manager) setPriority(ctx context.Context, id uint64, wanted uint8) error {
	return s.ChangeMembers(ctx, func(now Roster, _ bool) (node.Change, error) {
		switch {
		case now.Find(id) == nil:
			return node.Change{}, rpctypes.ErrGRPCMemberNotFound
		case now.member(id).Priority == wanted:
			return node.Change{}, nil
		}
		return node.Change{Members: now.With(id, func(m *node.Member) { m.Priority = wanted })}, nil
	})
}

// publishPriority records the configured priority once per start, so an operator's change lasts until the next one.
func (s *Manager) publishPriority(ctx context.Context) {
	if s.LeaderPriority != 0 {
		s.record(ctx, "the leader priority", func() error { return s.setPriority(ctx, s.ID, s.LeaderPriority) })
	}
}
