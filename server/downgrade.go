package server

import (
	"context"
	"errors"
	"regexp"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

var errDowngradeEnabled = status.Error(codes.FailedPrecondition, "balsa: a downgrade is enabled, "+
	`and 0.1.0 does not understand this: end it with "balsa downgrade cancel"`)

// versionText is how etcd reads a version.
var versionText = regexp.MustCompile(`^([0-9]+\.[0-9]+)(\.[0-9]+(-[0-9A-Za-z.-]+)?)?$`)

// Downgrade answers as etcd does. Only where Balsa's store stands against a downgrade are the texts Balsa's own.
func (s *maintenanceService) Downgrade(ctx context.Context, r *pb.DowngradeRequest) (*pb.DowngradeResponse, error) {
	if err := s.downgrade(ctx, r); err != nil {
		return nil, err
	}
	revision, _ := s.store.Revision()
	return &pb.DowngradeResponse{Header: s.view.fill(&pb.ResponseHeader{}, revision),
		Version: etcdapi.ShortClusterVersion}, nil
}

func (s *member) downgrade(ctx context.Context, r *pb.DowngradeRequest) error {
	waiting, cancel := s.deadline(ctx)
	defer cancel()
	switch r.Action {
	case pb.DowngradeRequest_VALIDATE:
		return s.mayDowngrade(ctx, waiting, r.Version)
	case pb.DowngradeRequest_ENABLE:
		if err := s.mayDowngrade(ctx, waiting, r.Version); err != nil {
			return err
		}
		if err := s.capLevels(waiting, true); err != nil {
			return err
		}
		// The level may have been raised before the members heard of the downgrade, which then has no effect. A member
		// that did not respond may have used up waiting.
		again, cancel := s.deadline(ctx)
		defer cancel()
		err := s.checkWayBack(ctx, again)
		if s.store.Level() > 1 {
			_ = s.capLevels(again, false) // for members of 0.2.0, which would go on rejecting users and roles
		}
		return err
	case pb.DowngradeRequest_CANCEL:
		return s.capLevels(waiting, false) // as in etcd, it is no error if there was nothing to cancel
	}
	return status.Errorf(codes.InvalidArgument, "balsa: %s is no action of a downgrade", r.Action)
}

// mayDowngrade returns the error if a downgrade to the version is not possible.
func (s *member) mayDowngrade(ctx, waiting context.Context, version string) error {
	parts := versionText.FindStringSubmatch(version)
	switch {
	case parts == nil:
		return rpctypes.ErrGRPCWrongDowngradeVersionFormat
	case parts[1] != DowngradeVersion:
		return rpctypes.ErrGRPCInvalidDowngradeTargetVersion
	case s.downgradeEnabled():
		return rpctypes.ErrGRPCDowngradeInProcess
	}
	return s.checkWayBack(ctx, waiting)
}

// checkWayBack fails if 0.1.0 cannot read the store.
func (s *member) checkWayBack(ctx, waiting context.Context) error {
	if _, err := s.node.Read(waiting, balsa.Linearizable); err != nil {
		return etcdapi.ReadError(ctx, err)
	}
	if level := s.store.Level(); level > 1 {
		return status.Errorf(codes.FailedPrecondition, "balsa: there is no way back to 0.1.0: the cluster is at "+
			"feature level %d; to go back to 0.2.0, restart the members with it, without a downgrade command", level)
	}
	return nil
}

// capLevels enables or cancels the downgrade on this member, and then on all others that respond.
//
// A member that misses an enable is no danger: it surveys the others before it raises the level. One that misses a
// cancel keeps the downgrade enabled, which status and the errors of clients show.
func (s *member) capLevels(ctx context.Context, capped bool) error {
	if err := s.setDowngrade(ctx, capped); err != nil {
		return err
	}
	var told sync.WaitGroup
	st := s.node.Status()
	for _, m := range st.Members {
		if m.ID == st.ID {
			continue
		}
		told.Go(func() {
			err := raftnode.CallLevels(ctx, s.node, m.ID, "Cap", wrapperspb.Bool(capped), &emptypb.Empty{})
			if err != nil && !errors.Is(err, balsa.ErrNoConversation) {
				s.config.Logger.Warn("failed to send downgrade state to member",
					"member-id", etcdapi.HexID(uint64(m.ID)), "enabled", capped, "error", err)
			}
		})
	}
	told.Wait()
	return nil
}

// setDowngrade enables or cancels the downgrade on this member. It waits for a proposal that raises the level: after
// that none is in flight here.
func (s *member) setDowngrade(ctx context.Context, enabled bool) error {
	endTurn, err := s.levels.takeTurn(ctx)
	if err != nil {
		return etcdapi.ContextError(ctx)
	}
	defer endTurn()
	if enabled {
		err = writeDowngradeFile(s.config.Dir, s.node.Status().Cluster)
	} else {
		err = removeDowngradeFile(s.config.Dir)
	}
	if err != nil {
		return status.Errorf(codes.Internal, "balsa: failed to store the downgrade state: %v", err)
	}
	s.levels.capped.Store(enabled)
	s.levels.cancelled, s.levels.refusedAt = !enabled, time.Time{}
	s.config.Logger.Info("changed downgrade state", "enabled", enabled)
	return nil
}

// adoptDowngrade enables the downgrade that another member has enabled. The caller has the turn. After a cancel it does
// nothing: otherwise members that the cancel has not reached yet would enable it again on those that it has.
func (s *member) adoptDowngrade() {
	if s.levels.cancelled || s.store.Level() > 1 {
		return
	}
	s.levels.capped.Store(true)
	s.config.Logger.Info("adopted enabled downgrade from another member")
	if err := writeDowngradeFile(s.config.Dir, s.node.Status().Cluster); err != nil {
		s.config.Logger.Warn("failed to store the downgrade state; a restart of this member loses it", "error", err)
	}
}

// downgradeEnabled reports whether this member holds the cluster at level 1. Above that there is nothing to hold.
func (s *member) downgradeEnabled() bool { return s.levels.capped.Load() && s.store.Level() == 1 }

// downgradeInfo is the part of Status about downgrades.
func (s *member) downgradeInfo() *pb.DowngradeInfo {
	if s.downgradeEnabled() {
		return &pb.DowngradeInfo{Enabled: true, TargetVersion: DowngradeVersion + ".0"}
	}
	return &pb.DowngradeInfo{}
}
