package instance

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/server/rpc"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestSnapshot: the saved file matches the member's data.
func TestSnapshot(t *testing.T) { simulate(t, testSnapshot) }

func testSnapshot(t *testing.T) {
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
	read, err := readInfo(path)
	if err != nil || read.Hash != want.Hash || !read.Verified || read.Revision != saved.Revision ||
		read.Versions != 3 || saved.Versions != 3 || done != saved.Bytes {
		t.Errorf("saved %+v, read %+v, %v, want hash %d", saved, read, err, want.Hash)
	}
}

// snapshots is a stream whose client calls receive, if it is set, with each blob.
type snapshots struct {
	grpc.ServerStreamingServer[pb.SnapshotResponse]
	ctx     context.Context
	receive func([]byte)
}

func (s snapshots) Context() context.Context { return s.ctx }
func (s snapshots) Send(r *pb.SnapshotResponse) error {
	if s.receive != nil {
		s.receive(r.Blob)
	}
	return nil
}

// TestSnapshotsWait: snapshots are sent one at a time. A queued call gives up when its client cancels.
func TestSnapshotsWait(t *testing.T) { simulate(t, testSnapshotsWait) }

func testSnapshotsWait(t *testing.T) {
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

// TestSnapshotIsPinned: with the NOSPACE alarm raised, the file has the state at the start of the call, although all
// keys are deleted and compacted while it is sent.
func TestSnapshotIsPinned(t *testing.T) { simulate(t, testSnapshotIsPinned) }

func testSnapshotIsPinned(t *testing.T) {
	s := start(t, nil)
	keys := pb.NewKVClient(dial(t, s.address()))
	for i := range byte(8) {
		put := &pb.PutRequest{Key: []byte{'a' + i}, Value: make([]byte, rpc.SnapshotBlobBytes)}
		if _, err := keys.Put(t.Context(), put); err != nil {
			t.Fatal(err)
		}
	}
	alarm := kv.Alarm{Type: kv.AlarmNoSpace, Member: s.config.ID}
	if err := s.Alarms.Set(t.Context(), kv.AlarmRequest{Alarm: alarm}); err != nil {
		t.Fatal(err)
	}
	want, _ := s.Store.HashKV(0)
	var file []byte
	err := rpc.NewSnapshotter(s.Member, s.start).Send(snapshots{ctx: t.Context(), receive: func(blob []byte) {
		if file == nil {
			r, err := keys.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("a"), RangeEnd: []byte("z")})
			if err == nil {
				_, err = keys.Compact(t.Context(), &pb.CompactionRequest{Revision: r.Header.Revision})
			}
			if err != nil {
				t.Error(err)
			}
		}
		file = append(file, blob...)
	}})
	path := filepath.Join(t.TempDir(), "snapshot")
	if err := errors.Join(err, os.WriteFile(path, file, 0o600)); err != nil {
		t.Fatal(err)
	}
	if got, err := readInfo(path); err != nil || got.Hash != want.Hash || !got.Verified {
		t.Errorf("read %+v, %v, want hash %d", got, err, want.Hash)
	}
}

// TestSnapshotEndsAtClose: a stalled client does not keep the store open.
func TestSnapshotEndsAtClose(t *testing.T) { simulate(t, testSnapshotEndsAtClose) }

func testSnapshotEndsAtClose(t *testing.T) {
	s := start(t, nil)
	stream := snapshots{ctx: t.Context(), receive: func([]byte) { s.Node.Close(); <-t.Context().Done() }}
	if err := rpc.NewSnapshotter(s.Member, s.start).Send(stream); status.Code(err) != codes.Unavailable {
		t.Errorf("got %v, want the error of a stopped server", err)
	}
}

// TestSnapshotAfterACrash: a member that starts removes the file of a snapshot that was being written when it
// crashed.
func TestSnapshotAfterACrash(t *testing.T) { simulate(t, testSnapshotAfterACrash) }

func testSnapshotAfterACrash(t *testing.T) {
	useRealFiles(t)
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
		t.Errorf("the temporary file still exists: %v", err)
	}
}

func readInfo(path string) (backup.Info, error) {
	store, info, err := backup.Read(path, backup.Options{})
	if err == nil {
		store.Close()
	}
	return info, err
}
