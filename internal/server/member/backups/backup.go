package backups

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
)

var processStart = time.Now()

// Age counts from the start of the process if no restorable moment is known, so that an alert also fires for an
// archive that has never worked.
func Age(a node.ArchiveStatus) time.Duration {
	if a.Newest.IsZero() {
		return time.Since(processStart)
	}
	return max(time.Since(a.Newest), 0)
}

// backupErrorBytesMax keeps the header small. The rest of an error is only in the log.
const backupErrorBytesMax = 500

// SetHeader adds the state of the archive to the response header. A failure is not among the errors of Status,
// because etcd's tools consider a member with errors unhealthy.
func SetHeader(ctx context.Context, a node.ArchiveStatus) {
	if !a.Enabled {
		return
	}
	md := metadata.Pairs(etcdapi.MetadataBackupAge, "unknown")
	if !a.Newest.IsZero() {
		md.Set(etcdapi.MetadataBackupAge, Age(a).Round(time.Second).String())
	}
	if a.Error != "" {
		text := a.Error[:min(len(a.Error), backupErrorBytesMax)]
		md.Set(etcdapi.MetadataBackupError, strings.Map(etcdapi.Printable, text))
	}
	grpc.SetHeader(ctx, md) // it fails only outside of a call
}

// Service takes a full backup on request, and responds with the state of the archive. With forward, a follower
// forwards the request to the leader.
func (s *Manager) Service(forward bool) *grpc.ServiceDesc {
	const service = "balsa.Backup"
	now := func(ctx context.Context, request *struct{}) (*diagnosis.Backup, error) {
		if err := s.Reads.AwaitReadable(ctx, false); err != nil {
			return nil, err
		}
		if st := s.Node.Status(); forward && st.Leader != st.ID {
			response := new(diagnosis.Backup)
			conn, err := s.Peers.Conn(st.Leader)
			if err == nil {
				err = grpcjson.Call(ctx, conn, "/"+service+"/Now", request, response)
			}
			return response, err
		}
		return s.backUpNow(ctx)
	}
	return &grpc.ServiceDesc{ServiceName: service, Methods: []grpc.MethodDesc{etcdapi.JSONMethod(service, "Now", now)}}
}

func (s *Manager) backUpNow(ctx context.Context) (*diagnosis.Backup, error) {
	if lineage.IsDrill(s.Node.Status().Cluster) {
		return nil, status.Error(codes.FailedPrecondition, "balsa: backups are disabled in a drill cluster")
	}
	if !s.Node.Status().Archive.Enabled {
		return nil, status.Error(codes.FailedPrecondition,
			"balsa: backups are disabled on the leader: set --backup-url")
	}
	switch err := s.Node.ArchiveNow(ctx); {
	case ctx.Err() != nil:
		return nil, etcdapi.ContextError(ctx)
	case errors.Is(err, balsa.ErrNotLeader):
		return nil, rpctypes.ErrGRPCLeaderChanged
	case err != nil:
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return s.Report(s.Node.Status().Archive), nil
}

// Report describes the archive for the diagnosis.
func (s *Manager) Report(a node.ArchiveStatus) *diagnosis.Backup {
	settings := s.settings()
	b := &diagnosis.Backup{
		URL: settings.URL, History: a.History, Newest: a.Newest, LastFull: a.LastFull,
		Interval: s.Interval(), Error: a.Error, Conflict: a.Conflict, Checking: a.Checking,
		LogInterval: s.watchdog.logInterval, Overdue: s.overdue.Load(),
	}
	if a.Error != "" {
		b.Advice = &a.Advice
	}
	for _, m := range s.Store.Members() {
		isUnlisted := settings.Listed != nil && m.Name != "" && !slices.Contains(settings.Listed, m.Name)
		needsListing := func(o node.Member) bool { return uint64(o.ID) == m.ID && !etcdapi.IsReplica(o) }
		if isUnlisted && slices.ContainsFunc(s.Node.Status().Members, needsListing) {
			b.Unlisted = append(b.Unlisted, m.Name)
		}
	}
	slices.Sort(b.Unlisted)
	return b
}
