package backup_test

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// sender sends a snapshot in small chunks, and may fail at the end.
type sender struct {
	pb.UnimplementedMaintenanceServer
	blob []byte
	err  error
}

func (s *sender) Snapshot(_ *pb.SnapshotRequest, stream grpc.ServerStreamingServer[pb.SnapshotResponse]) error {
	for b := s.blob; len(b) > 0; {
		n := min(len(b), 1001)
		if err := stream.Send(&pb.SnapshotResponse{Blob: b[:n], RemainingBytes: uint64(len(b) - n)}); err != nil {
			return err
		}
		b = b[n:]
	}
	return s.err
}

// dial serves the snapshot until the test ends.
func (s *sender) dial(t *testing.T) *grpc.ClientConn {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	pb.RegisterMaintenanceServer(server, s)
	go server.Serve(l)
	t.Cleanup(server.Stop)
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// TestSave: an existing file is replaced only by a complete snapshot.
func TestSave(t *testing.T) {
	whole := snapshotOf(t, "3.6.16")
	corrupt := append([]byte(nil), whole...)
	corrupt[5000] ^= 1
	s := &sender{}
	conn := s.dial(t)

	path := filepath.Join(t.TempDir(), "snapshot")
	if err := os.WriteFile(path, []byte("the last good one"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		blob []byte
		err  error
	}{
		"the server fails": {whole[:9000], errors.New("gone")},
		"it ends early":    {whole[:9000], nil},
		"without a sum":    {whole[:len(whole)-32], nil},
		"nothing comes":    {nil, nil},
		"a byte is wrong":  {corrupt, nil},
	} {
		s.blob, s.err = c.blob, c.err
		if info, err := backup.Save(t.Context(), conn, path, nil); err == nil {
			t.Errorf("%s: %+v", name, info)
		}
		if b, err := os.ReadFile(path); string(b) != "the last good one" {
			t.Errorf("%s: the file has %d bytes now, %v", name, len(b), err)
		}
	}
	s.blob, s.err = whole, nil
	info, err := backup.Save(t.Context(), conn, path, nil)
	if err != nil || info.Compacted != 20 || info.Leases != 1 || !info.Verified {
		t.Errorf("%+v, %v", info, err)
	}
	if names, err := os.ReadDir(filepath.Dir(path)); len(names) != 1 {
		t.Errorf("files are left: %v, %v", names, err)
	}
}
