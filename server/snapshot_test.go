package server

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/backup"
	"github.com/balsa-raft/balsa/server/internal/resources"
	"github.com/balsa-raft/balsa/server/internal/rpc"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// TestSnapshot: the saved file has what the member has, and nothing is left in the data folder.
func TestSnapshot(t *testing.T) {
	s := start(t, nil)
	conn := dial(t, s.address())
	for _, value := range []string{"one", "two", string(make([]byte, 3*rpc.SnapshotBlobBytes))} {
		if _, err := pb.NewKVClient(conn).Put(t.Context(),
			&pb.PutRequest{Key: []byte("a"), Value: []byte(value)}); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "snapshot")
	var done, total int64
	saved, err := backup.Save(t.Context(), conn, path, func(d, all int64) {
		if d <= done || all < d || total > 0 && all != total && d < all {
			t.Errorf("progress: %d of %d comes after %d of %d", d, all, done, total)
		}
		done, total = d, all
	})
	if err != nil {
		t.Fatal(err)
	}
	want, _ := s.Store.HashKV(0)
	_, read, err := backup.Read(path, backup.Options{})
	if err != nil || read.Hash != want.Hash || !read.Verified || read.Revision != saved.Revision ||
		read.Versions != 3 || saved.Versions != 3 || done != saved.Bytes {
		t.Errorf("saved %+v, read %+v, %v, want hash %d", saved, read, err, want.Hash)
	}
	if _, err := os.Stat(filepath.Join(s.config.Dir, rpc.SnapshotFile)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file is still there: %v", err)
	}
}

// snapshots is a stream whose client takes everything.
type snapshots struct {
	grpc.ServerStreamingServer[pb.SnapshotResponse]
	ctx context.Context
}

func (s snapshots) Context() context.Context        { return s.ctx }
func (s snapshots) Send(*pb.SnapshotResponse) error { return nil }

// TestSnapshotsWait: snapshots are sent one at a time. A call that waits for its turn gives up with its client.
func TestSnapshotsWait(t *testing.T) {
	s := start(t, nil)
	service := rpc.NewSnapshotter(s.Member, s.start)
	service.Sending <- struct{}{}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := service.Send(snapshots{ctx: ctx}); status.Code(err) != codes.DeadlineExceeded {
		t.Errorf("beside another one: %v", err)
	}
	<-service.Sending
	if err := service.Send(snapshots{ctx: t.Context()}); err != nil {
		t.Errorf("after it: %v", err)
	}
}

// TestSnapshotLeavesRoom: if a disk is nearly full, the rest is left to the log.
func TestSnapshotLeavesRoom(t *testing.T) {
	s := start(t, nil)
	service := rpc.NewSnapshotter(s.Member, s.start)
	if _, err := pb.NewKVClient(dial(t, s.address())).Put(t.Context(), &pb.PutRequest{Key: []byte("a")}); err != nil {
		t.Fatal(err)
	}
	service.Disk = &resources.Disk{NextSnapshotBytes: s.Store.Size, Measure: func(string) (resources.DiskSpace, error) {
		return resources.DiskSpace{Free: resources.ReserveBytesMax, Total: 1 << 40}, nil
	}}
	if err := service.Send(snapshots{ctx: t.Context()}); !errors.Is(err, rpc.ErrNoSpace) {
		t.Errorf("on a full disk: %v", err)
	}
	if _, err := os.Stat(filepath.Join(s.config.Dir, rpc.SnapshotFile)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the file is still there: %v", err)
	}
}

// TestSnapshotStalls: a client that takes nothing does not keep the next ones waiting.
func TestSnapshotStalls(t *testing.T) {
	s := start(t, nil)
	service := rpc.NewSnapshotter(s.Member, s.start)
	service.StallMax = 10 * time.Millisecond
	release := make(chan struct{})
	defer close(release)
	err := service.UntilStalled(t.Context(), func(taken func()) error { taken(); <-release; return nil })
	if !errors.Is(err, rpc.ErrStalled) {
		t.Errorf("a stalled client: %v", err)
	}
}

// TestSnapshotAfterACrash: a member that starts removes the file of a snapshot that was being written when it
// crashed.
func TestSnapshotAfterACrash(t *testing.T) {
	config := testConfig(t)
	s := open(t, config)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	left := filepath.Join(config.Dir, rpc.SnapshotFile)
	if err := os.WriteFile(left, []byte("half"), 0o600); err != nil {
		t.Fatal(err)
	}
	open(t, config)
	if _, err := os.Stat(left); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("it is still there: %v", err)
	}
}
