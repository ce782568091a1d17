package rpc

import (
	"context"
	"crypto/sha256"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/metrics/timeline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// SnapshotFile is where 0.2.0 writes a client's snapshot in the data directory.
const SnapshotFile = datadir.ClientSnapshotName

// snapshotter sends snapshots of this member's store to clients.
type snapshotter struct {
	config  *member.Config
	node    part.Node
	store   part.Store
	view    *part.View
	history *timeline.Recorder
	reads   *reads.Barrier
	routing *forward.Router

	Sending chan struct{} // a semaphore: one snapshot is sent at a time
	start   func(func())  // starts a goroutine for which Close waits
}

// NewSnapshotter returns the snapshotter of a member.
func NewSnapshotter(m *member.Member, start func(func())) *snapshotter {
	return &snapshotter{
		config: &m.Config, node: m.Node, store: m.Store, view: m.View, history: m.Timeline, reads: m.Reads,
		routing: m.Routing, Sending: make(chan struct{}, 1), start: start,
	}
}

// Snapshot sends all keys with their history, the leases and the users, as a file that etcdutl restores. It streams
// from the pinned store, so it needs no disk space. Writes continue, but later compactions free nothing until it ends.
func (s *MaintenanceService) Snapshot(
	_ *pb.SnapshotRequest, stream grpc.ServerStreamingServer[pb.SnapshotResponse],
) error {
	return s.snapshots.Send(stream)
}

func (s *snapshotter) Send(stream grpc.ServerStreamingServer[pb.SnapshotResponse]) error {
	ctx := stream.Context()
	isConfirmed, err := s.tryLinearizableRead(ctx)
	if err != nil {
		return err
	}
	select { // each snapshot scans the store twice, and keeps a CPU busy
	case s.Sending <- struct{}{}:
		defer func() { <-s.Sending }()
	case <-ctx.Done():
		return etcdapi.ContextError(ctx)
	}
	started, r := time.Now(), s.store.Revisions()
	defer r.Close()
	size, err := s.sendHistory(stream, r, s.source(isConfirmed))
	log := s.config.Logger.With("client", rpcinfo.ClientAddress(ctx), "revision", r.Current,
		"took", time.Since(started).Round(time.Millisecond).String())
	if err == nil {
		log.Info("sent snapshot to client", "size-bytes", size)
		s.history.Record(timeline.Event{Kind: timeline.SnapshotSaved, Duration: time.Since(started)})
		return nil
	}
	log.Warn("failed to send snapshot to client", "error", err)
	switch _, isStatus := status.FromError(err); {
	case ctx.Err() != nil:
		return etcdapi.ContextError(ctx)
	case isStatus:
		return err
	}
	return status.Error(codes.Internal, err.Error())
}

func (s *snapshotter) source(isConfirmed bool) etcddata.Source {
	header := s.view.FillHeader(&pb.ResponseHeader{}, 0)
	return etcddata.Source{
		Cluster: header.ClusterId, Incarnations: incarnationsOf(s.node.Status()), Unconfirmed: !isConfirmed,
	}
}

func (s *snapshotter) sendHistory(
	stream grpc.ServerStreamingServer[pb.SnapshotResponse], r *kv.Revisions, source etcddata.Source,
) (size int64, err error) {
	file, err := etcddata.NewStream(stream.Context(), backup.StorageVersion, r, source)
	if err != nil {
		return 0, err
	}
	isFull := func() bool {
		return s.config.Disk.Status().IsInsufficient() || slices.Contains(s.store.QuotaAlarms(), s.config.ID)
	}
	wasFull := isFull()
	w := &blobWriter{
		ctx: stream.Context(), send: stream.Send, start: s.start, stopped: s.node.Done(),
		remaining: file.Size, sum: sha256.New(),
		urgent: func() bool {
			_, compacted := s.store.Revision()
			// An open iterator also keeps the files that the store has rewritten, which may have filled the disk.
			return isFull() && (compacted > r.Compacted || !wasFull)
		},
	}
	if err := file.Send(w); err != nil {
		return 0, err
	}
	return file.Size + sha256.Size, w.finish()
}

// tryLinearizableRead does a linearizable read if the cluster has a quorum. Without a quorum the call continues,
// because recoveries such as kubespray's save the local state, and cannot pass an option.
func (s *snapshotter) tryLinearizableRead(ctx context.Context) (isConfirmed bool, err error) {
	if err := s.reads.RequireLeader(ctx); err != nil {
		return false, err
	}
	err = rpctypes.ErrGRPCNoLeader
	if s.view.HasLeader() {
		err = s.reads.AwaitReadable(ctx, false)
		if err == nil || ctx.Err() != nil {
			return err == nil, err
		}
	}
	if s.routing.Route() != nil { // the cluster works, and only this member is behind
		return false, status.Error(codes.FailedPrecondition,
			"balsa: this member is degraded, and lacks the latest writes: take the snapshot at another member")
	}
	s.config.Logger.Warn("linearizable read failed; the snapshot is marked as unconfirmed", "error", err)
	return false, s.reads.AwaitReadable(ctx, true)
}

// RemoveTempSnapshot removes the file that 0.2.0 leaves behind if it crashes during a snapshot.
func RemoveTempSnapshot(files vfs.FS, dir string) error {
	if err := files.Remove(filepath.Join(dir, SnapshotFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
