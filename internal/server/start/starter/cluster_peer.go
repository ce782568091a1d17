package starter

import (
	"context"
	"fmt"
	"net"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// A server with a peer certificate needs no login to join. If a client port asks for one, the server repeats its call
// at that member's peer port.

// needsRoot reports whether a call has failed for the lack of root's login.
func needsRoot(err error) bool {
	return etcdapi.IsOrExtendsError(err, rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCUserNotFound,
		rpctypes.ErrGRPCPermissionDenied, rpctypes.ErrGRPCAuthFailed)
}

// adviseOnLogin adds to such an error what to do.
func adviseOnLogin(err error) error {
	if !needsRoot(err) {
		return err
	}
	return fmt.Errorf("%w: authentication is on, so set BALSA_USER and BALSA_PASSWORD to a user with the root role"+
		" (in package embed, Config.JoinUser and JoinPassword)", err)
}

// certifiedDialer returns nil unless this server can verify its peers' certificates.
func (s *starter) certifiedDialer() *transport.Config {
	dialer := s.PeerDialer(s.RTT())
	if dialer.TLS == nil || dialer.TLS.Unverified {
		return nil
	}
	strict := *dialer.TLS
	strict.OrClear = false
	dialer.TLS = &strict
	return &dialer
}

// peerAddressAt returns the peer address of the server at an endpoint, or "". It needs no leader and no login.
func (c cluster) peerAddressAt(ctx context.Context, endpoint string) string {
	var header metadata.MD
	c.options = nil
	_ = c.callAsClient(ctx, endpoint, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}, grpc.Header(&header))
		return err // the server sends the header with an error too
	})
	if found := header.Get(etcdapi.MetadataPeerAddress); len(found) > 0 {
		return found[0]
	}
	return ""
}

// callAsPeer sends a request to the peer port of the server at an endpoint. rejection is the error of its client port.
func (c cluster) callAsPeer(ctx context.Context, endpoint string, do request, rejection error) error {
	address := c.peerAddressAt(ctx, endpoint)
	if address == "" {
		return rejection
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	stream, err := peerquery.DialAsJoiner(ctx, c.certified, address)
	if err != nil {
		return &unreachableError{[]error{fmt.Errorf("the peer port of %s, %s, at which a server joins without "+
			"root's login: %v", endpoint, address, err)}}
	}
	defer stream.Close()
	conn, err := grpc.NewClient("passthrough:///peer", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return stream, nil }))
	if err != nil {
		return err
	}
	defer conn.Close()
	return do(ctx, conn)
}
