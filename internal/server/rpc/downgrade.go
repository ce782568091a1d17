package rpc

import (
	"context"
	"regexp"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

var errNoDowngrade = status.Error(codes.FailedPrecondition, "balsa: cannot downgrade to an etcd version; a rollback "+
	"to the previous Balsa release needs no downgrade: see "+manual.URL("docs/operate/upgrade.md"))

// versionText matches the version strings that etcd accepts.
var versionText = regexp.MustCompile(`^([0-9]+\.[0-9]+)(\.[0-9]+(-[0-9A-Za-z.-]+)?)?$`)

// Downgrade enables no downgrade. As in etcd, it is no error to cancel one that is not enabled.
func (s *MaintenanceService) Downgrade(_ context.Context, r *pb.DowngradeRequest) (*pb.DowngradeResponse, error) {
	if r.Action != pb.DowngradeRequest_CANCEL {
		return nil, downgradeError(r)
	}
	revision, _ := s.store.Revision()
	header := s.view.FillHeader(&pb.ResponseHeader{}, revision)
	return &pb.DowngradeResponse{Header: header, Version: etcdapi.ShortClusterVersion}, nil
}

// downgradeError returns etcd's error for a request that etcd rejects too.
func downgradeError(r *pb.DowngradeRequest) error {
	parts := versionText.FindStringSubmatch(r.Version)
	switch {
	case r.Action != pb.DowngradeRequest_VALIDATE && r.Action != pb.DowngradeRequest_ENABLE:
		return status.Errorf(codes.InvalidArgument, "balsa: unknown downgrade action %s", r.Action)
	case parts == nil:
		return rpctypes.ErrGRPCWrongDowngradeVersionFormat
	case parts[1] != etcdapi.DowngradeVersion:
		return rpctypes.ErrGRPCInvalidDowngradeTargetVersion
	}
	return errNoDowngrade
}
