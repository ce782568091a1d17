package rpc

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/balsa-raft/balsa/backup"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/resources"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// SnapshotFile is the temporary file in the data directory for a client's snapshot.
	SnapshotFile = "client-snapshot.tmp"
	// SnapshotBlobBytes is how much of the file is sent at a time.
	SnapshotBlobBytes = 256 << 10
	// snapshotStallMax is how long a client may read nothing before its snapshot is aborted for the next client.
	snapshotStallMax = time.Minute
)

var (
	ErrNoSpace = status.Error(codes.ResourceExhausted,
		"balsa: not enough disk space on this member for a snapshot: free disk space, or use another member")
	ErrStalled = status.Errorf(codes.DeadlineExceeded, "balsa: the client has read no snapshot data for %v",
		snapshotStallMax)
)

// snapshotter sends clients everything that this member has.
type snapshotter struct {
	*member.Member
	Sending  chan struct{} // holds a token while a snapshot is sent, one at a time
	start    func(func())  // starts a goroutine for which Close waits
	Disk     *resources.Disk
	StallMax time.Duration
}

func NewSnapshotter(m *member.Member, start func(func())) *snapshotter {
	return &snapshotter{
		Member: m, Sending: make(chan struct{}, 1), start: start, Disk: m.Quota.Disk, StallMax: snapshotStallMax,
	}
}

// Snapshot sends all keys with their history, and the leases, as a file that etcdutl restores. The file is written
// to the disk first. So a slow client holds this member up in nothing, neither in writes nor in freeing what is
// compacted.
func (s *MaintenanceService) Snapshot(
	_ *pb.SnapshotRequest, stream grpc.ServerStreamingServer[pb.SnapshotResponse],
) error {
	return s.snapshots.Send(stream)
}

func (s *snapshotter) Send(stream grpc.ServerStreamingServer[pb.SnapshotResponse]) error {
	ctx := stream.Context()
	if err := s.awaitNewest(ctx); err != nil {
		return err
	}
	select { // each snapshot takes as much of the disk as the store has keys and values
	case s.Sending <- struct{}{}:
		defer func() { <-s.Sending }()
	case <-ctx.Done():
		return etcdapi.ContextError(ctx)
	}
	f, err := s.writeSnapshot(ctx)
	if err != nil {
		return err
	}
	return s.UntilStalled(ctx, func(taken func()) error {
		defer f.Close()
		return sendSnapshot(f, stream, taken)
	})
}

// awaitNewest does a linearizable read if the cluster has a quorum. Without a quorum a snapshot of the local state is
// even more valuable, so the call continues.
func (s *snapshotter) awaitNewest(ctx context.Context) error {
	if s.View.HasLeader() {
		err := s.AwaitReadable(ctx, false)
		if err == nil || ctx.Err() != nil {
			return err
		}
		s.Config.Logger.Warn("linearizable read failed; the snapshot may lack the latest writes", "error", err)
	}
	return s.AwaitReadable(ctx, true)
}

// writeSnapshot writes the file and opens it. Then it removes the file's name, so that the file goes with this
// process.
func (s *snapshotter) writeSnapshot(ctx context.Context) (*os.File, error) {
	dir := s.Config.Dir
	if dir == "" { // the member is in memory, but bbolt writes only to files
		temp, err := os.MkdirTemp("", "balsa-snapshot-")
		if err != nil {
			return nil, status.Error(codes.Internal, err.Error())
		}
		defer os.RemoveAll(temp)
		dir = temp
	}
	path := filepath.Join(dir, SnapshotFile)
	if err := RemoveTempSnapshot(dir); err != nil {
		return nil, status.Error(codes.Internal, err.Error())
	}
	r := s.Store.Revisions()
	defer r.Close()
	_, err := backup.WriteEtcd(path, r, func(int64) error {
		if !s.Disk.Refresh().IsAmple() { // with less the member would raise an alarm
			return ErrNoSpace
		}
		return ctx.Err()
	})
	var f *os.File
	if err == nil {
		f, err = os.Open(path)
		err = errors.Join(err, os.Remove(path))
	}
	switch {
	case ctx.Err() != nil:
		return nil, etcdapi.ContextError(ctx)
	case errors.Is(err, ErrNoSpace):
		return nil, ErrNoSpace
	case err != nil:
		return nil, status.Error(codes.Internal, err.Error())
	}
	return f, nil
}

// RemoveTempSnapshot removes the file that a crash during a snapshot leaves behind.
func RemoveTempSnapshot(dir string) error {
	if dir == "" { // the member is in memory
		return nil
	}
	if err := os.Remove(filepath.Join(dir, SnapshotFile)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// UntilStalled runs send until it ends, or until it has not called taken for too long.
func (s *snapshotter) UntilStalled(ctx context.Context, send func(taken func()) error) error {
	sent, took := make(chan error, 1), make(chan struct{}, 1)
	s.start(func() {
		sent <- send(func() {
			select {
			case took <- struct{}{}:
			default:
			}
		})
	})
	stalled := time.NewTimer(s.StallMax)
	defer stalled.Stop()
	for {
		select {
		case err := <-sent:
			return err
		case <-took:
			stalled.Reset(s.StallMax)
		case <-stalled.C:
			return ErrStalled // this ends the stream, and so ends send
		case <-ctx.Done():
			return etcdapi.ContextError(ctx)
		}
	}
}

// sendSnapshot sends the file, and then its checksum, which etcdctl leaves at the end of the file.
func sendSnapshot(f *os.File, stream grpc.ServerStreamingServer[pb.SnapshotResponse], taken func()) error {
	at, err := f.Stat()
	if err != nil {
		return status.Error(codes.Internal, err.Error())
	}
	sum := sha256.New()
	send := func(blob []byte, left int64) error {
		err := stream.Send(&pb.SnapshotResponse{Blob: blob, RemainingBytes: uint64(left),
			Version: etcdapi.ClusterVersion})
		taken()
		return err
	}
	for left := at.Size(); left > 0; {
		blob := make([]byte, min(left, SnapshotBlobBytes)) // gRPC keeps it until it is sent
		if _, err := io.ReadFull(f, blob); err != nil {
			return status.Error(codes.Internal, err.Error())
		}
		sum.Write(blob)
		left -= int64(len(blob))
		if err := send(blob, left); err != nil {
			return err
		}
	}
	return send(sum.Sum(nil), 0)
}
