package server

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
)

// between lets the members' servers call each other without the log. It speaks gRPC over balsa.Node.Dial, which
// goes through the peers' port. newBetween registers what this server answers, and conn is for calls to the
// others.
type between struct {
	node node
	grpc *grpc.Server

	mu     sync.Mutex
	conns  map[balsa.NodeID]*peerConn // of members that were called, until they are removed
	closed bool
}

const (
	// peerIdle is how long a connection to another member stays open when nobody calls.
	peerIdle = time.Minute
	// peerPing and peerPingTimeout find out that a machine has vanished while a call waits for it: how long it may
	// be silent before it is pinged, and how long it has to answer.
	peerPing        = 10 * time.Second
	peerPingTimeout = 3 * time.Second
	// peerBackoffMax is the longest pause between two attempts to connect. It is short, because the other member
	// may be back.
	peerBackoffMax = 500 * time.Millisecond
)

// newBetween returns a server without services. The caller registers them before serve.
func newBetween(n node) *between {
	b := &between{node: n, conns: map[balsa.NodeID]*peerConn{}}
	b.grpc = grpc.NewServer(
		grpc.ConnectionTimeout(sniffTimeout),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: peerPing / 2}),
	)
	return b
}

// RegisterService implements grpc.ServiceRegistrar.
func (b *between) RegisterService(desc *grpc.ServiceDesc, service any) {
	b.grpc.RegisterService(desc, service)
}

// registerPeerServices registers the services that other members call. They are served in any state, also by a learner.
func registerPeerServices(g grpc.ServiceRegistrar, m *member) {
	g.RegisterService(levelsService(m), nil)
	g.RegisterService(tokensService(m), nil)
	g.RegisterService(stateService(m), nil)
	g.RegisterService(only(pb.Lease_ServiceDesc, "LeaseKeepAlive", "LeaseTimeToLive"), &keeperService{member: m})
	g.RegisterService(only(pb.Maintenance_ServiceDesc, "HashKV"), &peerHashes{member: m})
}

// only returns the service with the named methods and no others.
func only(desc grpc.ServiceDesc, methods ...string) *grpc.ServiceDesc {
	desc.Methods = slices.DeleteFunc(slices.Clone(desc.Methods), func(m grpc.MethodDesc) bool {
		return !slices.Contains(methods, m.MethodName)
	})
	desc.Streams = slices.DeleteFunc(slices.Clone(desc.Streams), func(s grpc.StreamDesc) bool {
		return !slices.Contains(methods, s.StreamName)
	})
	return &desc
}

// serve answers other members until the node is closed.
func (b *between) serve() { b.grpc.Serve(b.node.Listener()) }

// peerConn is a connection to the server of another member. It connects when there is a call, and again after a
// failure.
type peerConn struct {
	*grpc.ClientConn
	failure atomic.Pointer[error] // why the last attempt to connect has failed; nil if it has not
}

// conn returns the connection to another member. All callers share it, and none may close it.
func (b *between) conn(to balsa.NodeID) (grpc.ClientConnInterface, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil, balsa.ErrClosed
	}
	if c := b.conns[to]; c != nil {
		return c, nil
	}
	b.dropRemoved()
	c, err := dialPeer(b.node, to)
	if err != nil {
		return nil, err
	}
	b.conns[to] = c
	return c, nil
}

func dialPeer(n node, to balsa.NodeID) (*peerConn, error) {
	c := &peerConn{}
	connect := func(ctx context.Context, _ string) (net.Conn, error) {
		conn, err := n.Dial(ctx, to)
		if err != nil {
			cause := err
			if inner := errors.Unwrap(err); inner != nil {
				cause = inner // without the member's name, which the caller adds
			}
			c.failure.Store(&cause)
			return nil, err
		}
		c.failure.Store(nil)
		return conn, nil
	}
	var err error
	c.ClientConn, err = grpc.NewClient("passthrough:///"+hexID(uint64(to)),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(connect),
		grpc.WithIdleTimeout(peerIdle),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: peerPing, Timeout: peerPingTimeout}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{
				BaseDelay: peerBackoffMax / 10, Multiplier: 2, Jitter: 0.2, MaxDelay: peerBackoffMax,
			},
			MinConnectTimeout: sniffTimeout,
		}))
	return c, err
}

// dropRemoved closes the connections to servers that are no longer members. The caller holds the mutex.
func (b *between) dropRemoved() {
	members := map[balsa.NodeID]bool{}
	for _, m := range b.node.Status().Members {
		members[m.ID] = true
	}
	for id, c := range b.conns {
		if !members[id] {
			delete(b.conns, id)
			c.Close()
		}
	}
}

// explain returns why a call on the connection has failed: gRPC does not pass on the error of the attempt to connect.
func (c *peerConn) explain(err error) error {
	code := status.Code(err)
	if failure := c.failure.Load(); failure != nil && (code == codes.Unavailable || code == codes.DeadlineExceeded) {
		return *failure
	}
	return err
}

// isPermanent reports whether a call to another member would fail again in the same way.
func isPermanent(err error) bool {
	code := status.Code(err)
	return code == codes.ResourceExhausted || code == codes.Unimplemented || code == codes.InvalidArgument
}

// close ends all calls, in both directions.
func (b *between) close() {
	b.mu.Lock()
	b.closed = true
	conns := b.conns
	b.conns = nil
	b.mu.Unlock()
	for _, c := range conns {
		c.Close()
	}
	b.grpc.Stop()
}
