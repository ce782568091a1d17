package listener

import (
	"context"
	"fmt"
	"net"

	"google.golang.org/grpc/test/bufconn"

	"github.com/balsa-raft/balsa/internal/server/admit"
)

// inProcessBufferBytes is the buffer of an in-process connection, in each direction.
const inProcessBufferBytes = 64 << 10

// InProcess is the gRPC listener for the application that embeds the member. Its connections are in memory, have no
// TLS, and count against the same limits as those from the network.
type InProcess struct {
	net.Listener
	pipes *bufconn.Listener
}

// NewInProcess returns a listener whose connections count in b, and against the limits of one client.
func NewInProcess(b *ConnBudget, clients *admit.Tracker) *InProcess {
	pipes := bufconn.Listen(inProcessBufferBytes)
	return &InProcess{clientListener{pipeListener{pipes}, b, clients}, pipes}
}

// Accept returns the next connection.
func (l *InProcess) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	clientConnAt(c.RemoteAddr()).charge(GRPCConnBytes + 2*inProcessBufferBytes)
	return c, nil
}

// Dial opens an in-memory connection that speaks plaintext gRPC, for grpc.WithContextDialer. It ignores the address,
// and fails once the listener is closed.
func (l *InProcess) Dial(ctx context.Context, _ string) (net.Conn, error) {
	c, err := l.pipes.DialContext(ctx)
	if err != nil && ctx.Err() == nil {
		return nil, fmt.Errorf("this member has stopped: %w", net.ErrClosed)
	}
	return c, err
}

// pipeListener gives its connections the remote address inProcessAddr.
type pipeListener struct{ net.Listener }

func (l pipeListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return inProcessConn{c}, nil
}

type inProcessConn struct{ net.Conn }

func (inProcessConn) RemoteAddr() net.Addr { return inProcessAddr{} }

// inProcessAddr names the application in logs and limits. Without the port it would share the limits of all clients on
// Unix sockets: see rpcinfo.HostOf.
type inProcessAddr struct{}

func (inProcessAddr) Network() string { return "memory" }
func (inProcessAddr) String() string  { return "in-process:0" }
