package server

import (
	"context"
	"regexp"
	"sync"

	"github.com/balsa-raft/balsa"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// A cluster can go back to 0.1.0 as long as its store has level 1 (see levels). A downgrade that is
// enabled keeps it at that level: each member then says that it understands no more, and so no client can use what
// is new.
//
// The members keep this promise in memory, and not in the store, where 0.1.0 could not read it. One
// member that keeps it is enough. The first member that runs 0.1.0 keeps it, too, because it
// understands no more than level 1.

const (
	// DowngradeVersion is what etcd's tools call 0.1.0: the version of etcd before EtcdVersion.
	DowngradeVersion = "3.6"
	// shortClusterVersion is the cluster's version in the answers to Downgrade.
	shortClusterVersion = "3.7"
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
	return &pb.DowngradeResponse{Header: s.view.fill(&pb.ResponseHeader{}, revision), Version: shortClusterVersion}, nil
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
		s.capLevels(waiting, true)
		// A new command may have been proposed before the members heard of the downgrade.
		err := s.checkWayBack(ctx, waiting)
		if err != nil {
			s.capLevels(waiting, false)
		}
		return err
	case pb.DowngradeRequest_CANCEL:
		s.capLevels(waiting, false)
		return nil // as in etcd, also if there was nothing to cancel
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
	case s.levels.capped.Load():
		return rpctypes.ErrGRPCDowngradeInProcess
	}
	return s.checkWayBack(ctx, waiting)
}

// checkWayBack fails if 0.1.0 cannot read the store.
func (s *member) checkWayBack(ctx, waiting context.Context) error {
	if _, err := s.node.Read(waiting, balsa.Linearizable); err != nil {
		return readError(ctx, err)
	}
	if level := s.store.Level(); level > 1 {
		return status.Errorf(codes.FailedPrecondition, "balsa: there is no way back to 0.1.0: "+
			"the data hold what it cannot read (%s)", Brings(level))
	}
	return nil
}

// capLevels has each member say that it understands no more than level 1, or again all that it does.
//
// A member that cannot be told is no danger. It runs 0.1.0, or it does not run, or it is cut off; then
// it asks the others before it uses anything new.
func (s *member) capLevels(ctx context.Context, capped bool) {
	var told sync.WaitGroup
	st := s.node.Status()
	for _, m := range st.Members {
		told.Go(func() {
			var err error
			if m.ID == st.ID {
				err = s.levels.cap(ctx, capped)
			} else if conn, connErr := s.peers.conn(m.ID); connErr != nil {
				err = connErr
			} else {
				err = conn.Invoke(ctx, "/balsa.Levels/Cap", wrapperspb.Bool(capped), &emptypb.Empty{})
			}
			if err != nil {
				s.config.Logger.Warn("a member was not told of the downgrade",
					"member-id", hexID(uint64(m.ID)), "enabled", capped, "error", err)
			}
		})
	}
	told.Wait()
	s.config.Logger.Info("a client has changed whether the cluster is kept so that it can go back to 0.1.0",
		"enabled", capped)
}

// downgradeInfo is the part of Status about downgrades.
func (s *member) downgradeInfo() *pb.DowngradeInfo {
	if s.levels.capped.Load() {
		return &pb.DowngradeInfo{Enabled: true, TargetVersion: DowngradeVersion + ".0"}
	}
	return &pb.DowngradeInfo{}
}
