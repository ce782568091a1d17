package bootstrap

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/internal/testkit/loopback"
	"github.com/balsa-raft/balsa/server"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// otherEtcd is a server that is not Balsa.
type otherEtcd struct {
	pb.UnimplementedClusterServer
	t *testing.T
}

func (o otherEtcd) MemberList(context.Context, *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	members := []*pb.Member{{ID: 1, Name: "e", PeerURLs: []string{"http://e:1"}}}
	return &pb.MemberListResponse{Header: &pb.ResponseHeader{ClusterId: 7}, Members: members}, nil
}

func (o otherEtcd) MemberAdd(context.Context, *pb.MemberAddRequest) (*pb.MemberAddResponse, error) {
	o.t.Error("a member is added to etcd")
	return &pb.MemberAddResponse{}, nil
}

// TestJoinEtcd: etcd would wait for a member that it cannot talk to.
func TestJoinEtcd(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	pb.RegisterClusterServer(s, otherEtcd{t: t})
	go s.Serve(l)
	defer s.Stop()
	c := testConfig(t, "n1")
	c.Join = []string{l.Addr().String()}
	expectError(t, c, Invalid, "is an etcd cluster")
}

// TestJoinInVain: when it has tried long enough, the server returns the reason itself.
func TestJoinInVain(t *testing.T) { synctest.Test(t, testJoinInVain) }

func testJoinInVain(t *testing.T) {
	s := &starter{log: slog.New(slog.DiscardHandler)}
	tries := 0
	err := s.patiently(t.Context(), func(context.Context) error {
		tries++
		return &waitError{invalid("not yet"), 2 * joinPause}
	})
	if err == nil || err.Error() != "not yet" || tries != 4 {
		t.Errorf("%v after %d tries", err, tries)
	}
	ctx, cancel := context.WithCancel(t.Context())
	err = s.patiently(ctx, func(context.Context) error {
		cancel()
		return &waitError{invalid("not yet"), joinPatience}
	})
	if err != context.Canceled {
		t.Errorf("stopped: %v", err)
	}
}

// testConfig is the configuration of a server that begins a cluster of its own.
func testConfig(t *testing.T, name string) Config {
	peer := loopback.Address(t)
	return Config{
		Server: server.Config{
			Name: name, Dir: filepath.Join(t.TempDir(), "data"),
			ListenClients: []string{loopback.Address(t)}, ListenPeer: peer,
			Logger: slog.New(slog.DiscardHandler),
		},
		PeerURLs: []string{"http://" + peer},
	}
}

// expectError checks that the server does not start, for this reason.
func expectError(t *testing.T, c Config, reason Reason, text string) {
	t.Helper()
	m, err := Open(t.Context(), c)
	if err == nil {
		m.Close()
	}
	var known *Error
	if !errors.As(err, &known) || known.Reason != reason || !strings.Contains(known.Error(), text) {
		t.Errorf("got %v, want reason %d, %q", err, reason, text)
	}
}
