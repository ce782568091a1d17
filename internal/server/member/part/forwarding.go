package part

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"math"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/listener"
)

// Forwarded client calls go to a gRPC server of their own, which authorizes and meters them. The first byte of a peer
// stream selects the server:
//
//	"PRI * HTTP/2.0" ...        the peer services
//	"F" "PRI * HTTP/2.0" ...    forwarded calls
const forwardingPrefix = "F"

// trailerBytesMax bounds the trailer of a forwarded call, which can list the keys of a lease for the audit log.
const trailerBytesMax = 64 << 20

// A connection's flow control window bounds the responses that queue up in front of a thin link, where they delay
// replication. So it is no larger than windowBytesPerSecond needs at the proxy's distance. Each class doubles it.
const (
	windowBytesPerSecond = 4 << 20
	windowClasses        = 5
)

func windowBytes(class int) int32 { return grpcmem.StreamWindowBytes << class }

func windowClass(distance time.Duration) (class int) {
	for class < windowClasses-1 && float64(windowBytes(class)) < windowBytesPerSecond*distance.Seconds() {
		class++
	}
	return class
}

// ProxyConn implements Peers.
func (b *PeerTransport) ProxyConn(to balsa.NodeID, distance time.Duration) (*PeerConn, error) {
	class := windowClass(distance)
	return b.connIn(b.proxyConns[class], to, connKind{checkIntervalMin, forwardingPrefix, []grpc.DialOption{
		// A window that grows would hold megabytes outside the memory budget for each client that does not read.
		grpc.WithStaticStreamWindowSize(grpcmem.StreamWindowBytes),
		grpc.WithStaticConnWindowSize(windowBytes(class)),
		grpc.WithMaxHeaderListSize(trailerBytesMax),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
	}})
}

// AwaitReady connects, and reports whether that has succeeded before ctx ends.
func (c *PeerConn) AwaitReady(ctx context.Context) bool {
	for state := c.GetState(); state != connectivity.Ready; state = c.GetState() {
		c.Connect()
		if !c.WaitForStateChange(ctx, state) {
			return false
		}
	}
	return true
}

// Forwarded returns the listener for the connections that other members open with ProxyConn.
func (b *PeerTransport) Forwarded() net.Listener { return b.forwarded }

// ForwardedKeepalive returns options for the server of Forwarded. Without pings it would keep the watches of a dead
// member.
func ForwardedKeepalive(e rtt.Estimate) []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: peerPing / 2}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: peerPing, Timeout: e.Timeout(peerPingTimeout, rtt.Step)}),
	}
}

// demux is the handshake of the peer services. It passes the streams with forwardingPrefix to a listener.
type demux struct {
	credentials.TransportCredentials
	node      Node
	forwarded *forwardedListener
}

// ServerHandshake implements credentials.TransportCredentials.
func (d demux) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	first := make([]byte, len(forwardingPrefix))
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, nil, err
	}
	if string(first) != forwardingPrefix {
		peeked := peekedConn{conn, io.MultiReader(bytes.NewReader(first), conn)}
		if joiner, ok := conn.(joinerStream); ok { // for the audit log
			return peeked, credentials.TLSInfo{State: joiner.ConnectionState()}, nil
		}
		return d.TransportCredentials.ServerHandshake(peeked)
	}
	if !d.isFromMember(conn) {
		return nil, nil, io.EOF
	}
	select {
	case d.forwarded.conns <- forwardedConn{conn}:
		return nil, nil, credentials.ErrConnDispatched
	case <-d.forwarded.closed:
	case <-time.After(listener.HandshakeTimeout): // this member does not serve clients yet
	}
	return nil, nil, io.EOF
}

// joinerStream is the peer stream of a server that is no member yet, and has a certificate.
type joinerStream interface{ ConnectionState() tls.ConnectionState }

var _ joinerStream = (*tls.Conn)(nil)

// isFromMember keeps out the servers that the transport admits only because they may have been added just now.
func (d demux) isFromMember(conn net.Conn) bool {
	stream, ok := conn.(*transport.Stream)
	return ok && slices.ContainsFunc(d.node.Status().Members, func(m node.Member) bool {
		return uint64(m.ID) == stream.PeerID()
	})
}

type peekedConn struct {
	net.Conn
	all io.Reader
}

func (c peekedConn) Read(b []byte) (int, error) { return c.all.Read(b) }

type forwardedConn struct{ net.Conn }

func (c forwardedConn) RemoteAddr() net.Addr { return rpcinfo.MemberAddr{Addr: c.Conn.RemoteAddr()} }

type forwardedListener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *forwardedListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *forwardedListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *forwardedListener) Addr() net.Addr { return rpcinfo.MemberAddr{Addr: &net.TCPAddr{}} }
