package levels

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa/internal/server/api/etcdapi"
)

// A peer on 0.7.0 can have a downgrade enabled, which holds a cluster at level 1. That peer reports level 1 in every
// survey, so this member needs no state to respect the hold.

func (m support) holdsLevel() bool { return m.err == nil && m.level == 1 }

func (m support) adviseCancel() string {
	return fmt.Sprintf(`run "etcdctl downgrade cancel" against member %x, which has a downgrade enabled`, m.ID)
}

// serveCap responds to a peer that has enabled or canceled a downgrade. It waits for a proposal that raises the level,
// because the peer then reads the level to find out whether its hold came in time.
func (s *Gate) serveCap(ctx context.Context, _ *wrapperspb.BoolValue) (*emptypb.Empty, error) {
	release, err := s.acquire(ctx)
	if err != nil {
		return nil, etcdapi.ContextError(ctx)
	}
	release()
	return &emptypb.Empty{}, nil
}

// CheckNotHeld returns an error for the client if a peer that responds has a downgrade enabled.
func (s *Gate) CheckNotHeld(ctx context.Context) error {
	if s.Store.Level() > 1 {
		return nil
	}
	members := s.survey(ctx)
	i := slices.IndexFunc(members, support.holdsLevel)
	if i < 0 {
		return nil
	}
	return status.Error(codes.FailedPrecondition, "balsa: this member cannot cancel another's downgrade: "+
		etcdapi.WithMemberNames(s.Store, members[i].adviseCancel()))
}
