package listener

import (
	"net"

	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// transportCredentials passes the client's certificate to gRPC. The listener has already done the TLS handshake,
// because it must read the first bytes to route the connection.
type transportCredentials struct {
	credentials.TransportCredentials
	meter *grpcmem.Meter
}

func NewCredentials(m *grpcmem.Meter) credentials.TransportCredentials {
	return transportCredentials{insecure.NewCredentials(), m}
}

// ServerHandshake implements credentials.TransportCredentials.
func (c transportCredentials) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if state := tlsOf(conn); state != nil {
		return c.wrap(conn), credentials.TLSInfo{
			State:          *state,
			CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
		}, nil
	}
	return c.TransportCredentials.ServerHandshake(c.wrap(conn))
}

func (c transportCredentials) wrap(conn net.Conn) net.Conn {
	if rpcinfo.FromGateway(conn.RemoteAddr()) {
		return c.meter.WrapGateway(conn)
	}
	shared := rpcinfo.FromMember(conn.RemoteAddr())
	if shared || fromRelay(conn) {
		return c.meter.WrapProxy(conn, shared)
	}
	return c.meter.Wrap(conn, admit.LedgerAt(conn.RemoteAddr()))
}

// Clone implements credentials.TransportCredentials.
func (c transportCredentials) Clone() credentials.TransportCredentials { return c }
