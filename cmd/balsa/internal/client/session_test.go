package client

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"
)

// leaseServer reports the client address of each call.
type leaseServer struct {
	pb.UnimplementedLeaseServer
	callers chan string
}

func (s *leaseServer) note(ctx context.Context) {
	p, _ := peer.FromContext(ctx)
	s.callers <- p.Addr.String()
}

func (s *leaseServer) LeaseGrant(ctx context.Context, r *pb.LeaseGrantRequest) (*pb.LeaseGrantResponse, error) {
	s.note(ctx)
	return &pb.LeaseGrantResponse{ID: 1, TTL: r.TTL}, nil
}

func (s *leaseServer) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	s.note(stream.Context())
	return stream.Send(&pb.LeaseKeepAliveResponse{ID: 1, TTL: 3600})
}

func (s *leaseServer) LeaseRevoke(ctx context.Context, _ *pb.LeaseRevokeRequest) (*pb.LeaseRevokeResponse, error) {
	s.note(ctx)
	return &pb.LeaseRevokeResponse{}, nil
}

func TestSessionHasOneConnectionForItsLease(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, leases := grpc.NewServer(), &leaseServer{callers: make(chan string, 3)}
	pb.RegisterLeaseServer(s, leases)
	go s.Serve(l)
	defer s.Stop()
	address := l.Addr().String()
	c := &Client{Endpoints: []string{address}, Format: "simple", dialTimeout: time.Minute, Timeout: time.Minute}
	c.TLS.plaintext = true
	if err := c.check(); err != nil {
		t.Fatal(err)
	}
	session, err := NewSession(t.Context(), &cli.App{Stderr: io.Discard}, c, 3600)
	if err != nil {
		t.Fatal(err)
	}
	granted, renewed := <-leases.callers, <-leases.callers
	if err := session.Release(); err != nil {
		t.Fatal(err)
	}
	if revoked := <-leases.callers; renewed != granted || revoked != granted {
		t.Errorf("granted to %s, renewed by %s, and revoked by %s", granted, renewed, revoked)
	}
}
