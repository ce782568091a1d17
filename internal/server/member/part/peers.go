package part

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/listener"
)

// PeerTransport carries gRPC calls between members outside the Raft log. It uses balsa.Node.Dial, and so the peer port.
// RegisterService adds what this member serves, and Conn is for calls to the others.
type PeerTransport struct {
	node      Node
	rtt       rtt.Estimate
	grpc      *grpc.Server
	forwarded *forwardedListener

	mu         sync.Mutex
	Conns      map[balsa.NodeID]*PeerConn                // of members that were called, until they are removed
	leaseConns map[balsa.NodeID]*PeerConn                // those of LeaseConn
	proxyConns [windowClasses]map[balsa.NodeID]*PeerConn // those of ProxyConn, by the size of their window
	closed     bool
}

const (
	// peerIdle is how long an idle connection to another member stays open.
	peerIdle = time.Minute
	// peerPing and peerPingTimeout detect a dead host during a call: the idle time before a ping, and the time to wait
	// for its response.
	peerPing        = 10 * time.Second
	peerPingTimeout = 3 * time.Second
	// peerBackoffMax is the maximum reconnect backoff. It is short, so that a restarted member is reached quickly.
	peerBackoffMax = 500 * time.Millisecond
)

// NewPeerTransport returns a transport without services. The caller registers them before Serve.
func NewPeerTransport(n Node, e rtt.Estimate) *PeerTransport {
	b := &PeerTransport{
		node: n, rtt: e, forwarded: &forwardedListener{conns: make(chan net.Conn), closed: make(chan struct{})},
		Conns: map[balsa.NodeID]*PeerConn{}, leaseConns: map[balsa.NodeID]*PeerConn{},
	}
	for class := range b.proxyConns {
		b.proxyConns[class] = map[balsa.NodeID]*PeerConn{}
	}
	b.grpc = grpc.NewServer(
		grpc.Creds(demux{insecure.NewCredentials(), n, b.forwarded}),
		grpc.ConnectionTimeout(listener.HandshakeTimeout),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: peerPing / 2}),
	)
	return b
}

// RegisterService implements grpc.ServiceRegistrar.
func (b *PeerTransport) RegisterService(desc *grpc.ServiceDesc, service any) {
	b.grpc.RegisterService(desc, service)
}

// Serve serves other members until the node is closed.
func (b *PeerTransport) Serve() { b.grpc.Serve(b.node.Listener()) }

// PeerConn is a gRPC connection to another member. It connects on the first call, and reconnects after a failure.
type PeerConn struct {
	*grpc.ClientConn
	connKind
	node    Dialer
	rtt     rtt.Estimate
	to      balsa.NodeID
	failure atomic.Pointer[error] // the error of the last dial, or nil if it succeeded
	closed  chan struct{}

	// For the liveness checks.
	pending     atomic.Int64     // requests that wait for a response
	callFailed  atomic.Bool      // since the last check
	requested   chan struct{}    // wakes monitor
	replacement chan *peerStream // from monitor to connect
}

// connKind has the settings in which the connections to one member differ.
type connKind struct {
	checkIntervalMin time.Duration
	prefix           string // sent before the HTTP/2 preface
	options          []grpc.DialOption
}

var serviceConn = connKind{checkIntervalMin: checkIntervalMin}

// Conn returns the connection to another member. All callers share it, and none may close it.
func (b *PeerTransport) Conn(to balsa.NodeID) (grpc.ClientConnInterface, error) {
	c, err := b.connIn(b.Conns, to, serviceConn)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Timeout implements Peers.
func (b *PeerTransport) Timeout(to balsa.NodeID, least time.Duration) time.Duration {
	return b.node.RTT(to).Timeout(least, rtt.Call)
}

// LeaseConn implements Peers.
func (b *PeerTransport) LeaseConn(to balsa.NodeID) (*PeerConn, error) {
	return b.connIn(b.leaseConns, to, connKind{checkIntervalMin: leaseCheckIntervalMin})
}

func (b *PeerTransport) connIn(conns map[balsa.NodeID]*PeerConn, to balsa.NodeID, kind connKind) (*PeerConn, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil, balsa.ErrClosed
	}
	if c := conns[to]; c != nil {
		return c, nil
	}
	b.dropRemoved(conns)
	c, err := newPeerConn(b.node, to, kind, b.rtt)
	if err != nil {
		return nil, err
	}
	conns[to] = c
	return c, nil
}

func newPeerConn(n Dialer, to balsa.NodeID, kind connKind, e rtt.Estimate) (*PeerConn, error) {
	c := &PeerConn{
		node: n, rtt: e, to: to, closed: make(chan struct{}), connKind: kind,
		requested: make(chan struct{}, 1), replacement: make(chan *peerStream),
	}
	var err error
	c.ClientConn, err = grpc.NewClient("passthrough:///"+etcdapi.HexID(uint64(to)), append(kind.options,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(c.connect),
		grpc.WithIdleTimeout(peerIdle),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{
			Time: peerPing, Timeout: e.Timeout(peerPingTimeout, rtt.Step),
		}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{
				BaseDelay: peerBackoffMax / 10, Multiplier: 2, Jitter: 0.2, MaxDelay: peerBackoffMax,
			},
			MinConnectTimeout: e.Timeout(listener.HandshakeTimeout, rtt.Handshake),
		}))...)
	return c, err
}

// connect is gRPC's dialer.
func (c *PeerConn) connect(ctx context.Context, _ string) (_ net.Conn, err error) {
	var s *peerStream
	select {
	case s = <-c.replacement:
	default:
		s, err = c.dial(ctx)
	}
	if err != nil {
		cause := cmp.Or(errors.Unwrap(err), err) // without the member's name, which the caller adds
		c.failure.Store(&cause)
		return nil, err
	}
	c.failure.Store(nil)
	ctx, s.cancel = context.WithCancel(context.Background())
	go c.monitor(ctx, s)
	return s, nil
}

func (c *PeerConn) dial(ctx context.Context) (*peerStream, error) {
	started := time.Now()
	conn, err := c.node.Dial(ctx, c.to)
	if err != nil {
		return nil, err
	}
	if c.prefix != "" {
		if _, err := io.WriteString(conn, c.prefix); err != nil {
			conn.Close()
			return nil, err
		}
	}
	interval := min(max(time.Since(started), c.checkIntervalMin), c.rtt.Timeout(checkIntervalMax, 1))
	return &peerStream{Conn: conn, checkInterval: interval}, nil
}

// Close ends all calls. Call it once.
func (c *PeerConn) Close() error {
	close(c.closed)
	return c.ClientConn.Close()
}

// dropRemoved closes the connections to servers that are no longer members. The caller holds the mutex.
func (b *PeerTransport) dropRemoved(conns map[balsa.NodeID]*PeerConn) {
	members := map[balsa.NodeID]bool{}
	for _, m := range b.node.Status().Members {
		members[m.ID] = true
	}
	for id, c := range conns {
		if !members[id] {
			delete(conns, id)
			c.Close()
		}
	}
}

// Explain returns the cause of a failed call on the connection, because gRPC does not propagate the dial error.
func (c *PeerConn) Explain(err error) error {
	code := status.Code(err)
	if failure := c.failure.Load(); failure != nil && (code == codes.Unavailable || code == codes.DeadlineExceeded) {
		return *failure
	}
	return err
}

// Explain is PeerConn.Explain for any connection of Peers.
func Explain(conn grpc.ClientConnInterface, err error) error {
	if c, ok := conn.(*PeerConn); ok {
		return c.Explain(err)
	}
	return err
}

// IsPermanent reports whether a call to another member would fail again in the same way.
func IsPermanent(err error) bool {
	code := status.Code(err)
	return code == codes.ResourceExhausted || code == codes.Unimplemented || code == codes.InvalidArgument
}

// Close ends all calls, in both directions.
func (b *PeerTransport) Close() {
	b.mu.Lock()
	b.closed = true
	var conns []*PeerConn
	for _, byMember := range append(b.proxyConns[:], b.Conns, b.leaseConns) {
		conns = slices.AppendSeq(conns, maps.Values(byMember))
		clear(byMember)
	}
	b.mu.Unlock()
	for _, c := range conns {
		c.Close()
	}
	b.forwarded.Close()
	b.grpc.Stop()
}

// Peers are the other members.
type Peers interface {
	// Conn returns a shared connection to another member's peer services. The caller must not close it.
	Conn(to balsa.NodeID) (grpc.ClientConnInterface, error)
	// LeaseConn is like Conn, but returns a separate connection, on which renewals do not wait behind large calls.
	LeaseConn(to balsa.NodeID) (*PeerConn, error)
	// ProxyConn is like Conn, but leads to the client services, for forwarded calls. distance is the round trip to
	// the member without queueing.
	ProxyConn(to balsa.NodeID, distance time.Duration) (*PeerConn, error)
	// Timeout returns how long a call may take that has to connect first. It is least for a member that is near or
	// down, whatever the election timeout.
	Timeout(to balsa.NodeID, least time.Duration) time.Duration
}
