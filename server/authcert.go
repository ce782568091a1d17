package server

import (
	"context"
	"net"

	"github.com/balsa-raft/balsa/internal/grpcmem"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"
)

// certificateName returns the common name in the client's certificate, if that says who the client is. It never does
// for a call over HTTP: the gateway makes the call, over a connection that has no certificate.
func (s *member) certificateName(ctx context.Context) string {
	if !s.config.ClientCertAuth {
		return ""
	}
	p, ok := peer.FromContext(ctx)
	if !ok {
		return ""
	}
	info, _ := p.AuthInfo.(credentials.TLSInfo)
	return verifiedName(&info.State)
}

// seenCertificates tells gRPC which certificate a client has shown. The listener has made the handshake before: gRPC
// gets only those connections whose first bytes are its own.
type seenCertificates struct {
	credentials.TransportCredentials
	meter *grpcmem.Meter
}

func newSeenCertificates(m *grpcmem.Meter) credentials.TransportCredentials {
	return seenCertificates{insecure.NewCredentials(), m}
}

// ServerHandshake implements credentials.TransportCredentials.
func (c seenCertificates) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if state := tlsOf(conn); state != nil {
		return c.wrap(conn), credentials.TLSInfo{
			State:          *state,
			CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
		}, nil
	}
	return c.TransportCredentials.ServerHandshake(c.wrap(conn))
}

func (c seenCertificates) wrap(conn net.Conn) net.Conn {
	if gateway := fromGateway(conn.RemoteAddr()); gateway || fromRelay(conn) {
		return c.meter.WrapProxy(conn, gateway)
	}
	return c.meter.Wrap(conn)
}

// Clone implements credentials.TransportCredentials.
func (c seenCertificates) Clone() credentials.TransportCredentials { return c }
