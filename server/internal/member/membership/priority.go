package membership

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/priority"
	"github.com/balsa-raft/balsa/internal/wakeup"
)

// priorityOf returns zero for an unknown member.
func (r Roster) priorityOf(id uint64) uint8 {
	for _, m := range r.want {
		if uint64(m.ID) == id {
			return m.Priority
		}
	}
	return 0
}

// updatePriority serves a MemberUpdate that has priority.Metadata.
func (s *Manager) updatePriority(ctx context.Context, r *pb.MemberUpdateRequest, text string) error {
	wanted, err := priority.Parse(text)
	switch {
	case err != nil:
		return status.Errorf(codes.InvalidArgument, "balsa: %s is %q: it %v", priority.Metadata, text, err)
	case len(r.PeerURLs) > 0:
		return status.Error(codes.InvalidArgument, "balsa: update the priority and the peer URLs in separate calls")
	}
	return s.setPriority(ctx, r.ID, wanted)
}

func (s *Manager) setPriority(ctx context.Context, id uint64, wanted uint8) error {
	return s.ChangeMembers(ctx, func(now Roster, _ bool) (balsa.Change, error) {
		switch {
		case now.Find(id) == nil:
			return balsa.Change{}, rpctypes.ErrGRPCMemberNotFound
		case now.priorityOf(id) == wanted:
			return balsa.Change{}, nil
		}
		return balsa.Change{Members: now.With(id, func(m *balsa.Member) { m.Priority = wanted })}, nil
	})
}

// priorityAttemptsQuiet allows for the members of a new cluster, which all change the membership at once.
const priorityAttemptsQuiet = 5

// publishPriority records the configured priority once per start, so an operator's change lasts until the next one.
func (s *Manager) publishPriority(ctx context.Context) {
	if s.LeaderPriority == 0 {
		return
	}
	for attempt := 1; s.Node.Err() == nil; attempt++ {
		err := s.setPriority(ctx, s.ID, s.LeaderPriority)
		if err == nil || !wakeup.Wait(ctx, publishPauseMax) {
			return
		}
		if attempt == priorityAttemptsQuiet {
			s.Logger.Warn("failed to record the leader priority of this member; will retry", "error", err)
		}
	}
}
