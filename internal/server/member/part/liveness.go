package part

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/balsa-raft/balsa/internal/network/rtt"
)

// A connection can die silently while the peer stays reachable, as when a firewall drops its state. gRPC's keepalive
// takes at least 10 s to notice. So while a request waits, the stream is checked at an interval. After one interval
// without input, the peer is pinged. After another, a second stream is dialed. It replaces the first only if that is
// still silent once the dial has succeeded, so a slow call or a paused peer loses no connection.
const (
	// The interval is the time that the stream took to dial, which is a few round trips, within these bounds. A
	// replacement fails the calls in flight, and those other than lease requests can be costly to repeat.
	leaseCheckIntervalMin = 200 * time.Millisecond
	checkIntervalMin      = time.Second
	checkIntervalMax      = 2 * time.Second
	// redialTimeout bounds the dial of a replacement.
	redialTimeout = 5 * time.Second
	// pingMethod is not implemented. Every release responds with an error at once, which is enough.
	pingMethod = "/balsa.Peer/Ping"
)

// peerStream is the peer stream under a PeerConn.
type peerStream struct {
	net.Conn
	reads         atomic.Uint64
	checkInterval time.Duration
	cancel        context.CancelFunc // stops the checks
}

func (s *peerStream) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b)
	s.reads.Add(1)
	return n, err
}

func (s *peerStream) Close() error {
	s.cancel()
	return s.Conn.Close()
}

// Invoke implements grpc.ClientConnInterface.
func (c *PeerConn) Invoke(ctx context.Context, method string, request, response any, o ...grpc.CallOption) error {
	c.StartRequest()
	defer c.FinishRequest()
	err := c.ClientConn.Invoke(ctx, method, request, response, o...)
	if err != nil {
		c.callFailed.Store(true)
	}
	return err
}

// StartRequest enables liveness checks until FinishRequest. Call it for a request on a streaming RPC.
func (c *PeerConn) StartRequest() {
	c.pending.Add(1)
	select {
	case c.requested <- struct{}{}:
	default:
	}
}

// FinishRequest reports that a request no longer waits for its response.
func (c *PeerConn) FinishRequest() { c.pending.Add(-1) }

// KeepOpen connects, and reconnects after each failure, until ctx ends.
func (c *PeerConn) KeepOpen(ctx context.Context) {
	// Calls fail during the backoff from an earlier outage. In other states, the reset races with gRPC's first dial.
	if c.GetState() == connectivity.TransientFailure {
		c.ResetConnectBackoff()
	}
	for ctx.Err() == nil && c.AwaitReady(ctx) {
		period, cancel := context.WithTimeout(ctx, peerIdle/2)
		c.ping(period) // or gRPC would close the connection after peerIdle
		c.WaitForStateChange(period, connectivity.Ready)
		cancel()
		sleep(ctx, peerBackoffMax/10) // gRPC has no backoff for a peer that closes each connection after its handshake
	}
}

func (c *PeerConn) ping(ctx context.Context) {
	_ = c.ClientConn.Invoke(ctx, pingMethod, &emptypb.Empty{}, &emptypb.Empty{}) // it always fails: see pingMethod
}

// monitor checks a stream until it is closed or replaced.
func (c *PeerConn) monitor(ctx context.Context, s *peerStream) {
	for c.awaitRequest(ctx) {
		reads := s.reads.Load()
		isSilent := func() bool { return ctx.Err() == nil && s.reads.Load() == reads }
		sleep(ctx, s.checkInterval)
		// Calls with a deadline shorter than the interval must count too.
		expectsInput := c.callFailed.Swap(false) || c.pending.Load() > 0
		if expectsInput && isSilent() {
			c.replaceIfDead(ctx, s, isSilent)
		}
	}
}

func (c *PeerConn) awaitRequest(ctx context.Context) bool {
	if c.pending.Load() == 0 {
		select {
		case <-c.requested:
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

func (c *PeerConn) replaceIfDead(ctx context.Context, s *peerStream, isSilent func() bool) {
	ctx, cancel := context.WithTimeout(ctx, s.checkInterval+c.rtt.Timeout(redialTimeout, rtt.Query))
	defer cancel()
	go c.ping(ctx)
	sleep(ctx, s.checkInterval)
	if !isSilent() {
		return
	}
	replacement, err := c.dial(ctx)
	if err != nil {
		return
	}
	if !isSilent() {
		replacement.Conn.Close()
		return
	}
	s.Close()
	// gRPC reconnects for the next call. If none comes soon, the peer would time out the replacement's handshake.
	select {
	case c.replacement <- replacement:
		return
	case <-time.After(checkIntervalMin):
	case <-c.closed:
	}
	replacement.Conn.Close()
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
