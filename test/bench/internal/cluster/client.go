package cluster

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/test/bench/internal/load"
)

// Client calls some members round-robin.
type Client struct {
	Conns  []*grpc.ClientConn // the first ones connect to one member each, in order
	spread int                // how many of the connections carry the load
	turn   atomic.Uint64
}

// Dial connects to the members round-robin. token is empty unless authentication is enabled.
func (all Members) Dial(connections int, token Token) (*Client, error) {
	c := &Client{spread: connections}
	for i := range max(connections, len(all)) {
		conn, err := all[i%len(all)].Dial(token)
		if err != nil {
			c.Close()
			return nil, err
		}
		c.Conns = append(c.Conns, conn)
	}
	return c, nil
}

// Close closes the connections of a client, which may be nil.
func (c *Client) Close() {
	if c == nil {
		return
	}
	for _, conn := range c.Conns {
		conn.Close()
	}
}

// At returns a client that calls only the given members, over the connections of c.
func (c *Client) At(members ...int) *Client {
	some := &Client{spread: len(members)}
	for _, member := range members {
		some.Conns = append(some.Conns, c.Conns[member])
	}
	return some
}

func (c *Client) next() *grpc.ClientConn { return c.Conns[c.turn.Add(1)%uint64(c.spread)] }

// KV returns a client for the next request.
func (c *Client) KV() pb.KVClient { return pb.NewKVClient(c.next()) }

// Revision returns the current revision, from a linearizable read at a member.
func (c *Client) Revision(ctx context.Context, member int) (int64, error) {
	response, err := pb.NewKVClient(c.Conns[member]).Range(ctx, &pb.RangeRequest{Key: []byte("a")})
	return response.GetHeader().GetRevision(), err
}

// Ready waits until a member serves a linearizable read.
func (c *Client) Ready(ctx context.Context, member int) error {
	for {
		_, err := c.Revision(ctx, member)
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(pollInterval) // there is no leader yet
	}
}

// Status returns a member's status.
func (c *Client) Status(ctx context.Context, member int) (*pb.StatusResponse, error) {
	return pb.NewMaintenanceClient(c.Conns[member]).Status(ctx, &pb.StatusRequest{})
}

// IsLeader reports whether a member is the leader.
func (c *Client) IsLeader(ctx context.Context, member int) (bool, error) {
	response, err := c.Status(ctx, member)
	return err == nil && response.Leader == response.Header.MemberId, err
}

// Compact discards all superseded revisions.
func (c *Client) Compact(ctx context.Context) error {
	revision, err := c.Revision(ctx, 0)
	if err != nil {
		return err
	}
	_, err = pb.NewKVClient(c.Conns[0]).Compact(ctx, &pb.CompactionRequest{Revision: revision})
	if status.Code(err) == codes.OutOfRange { // nothing was written since the last compaction
		return nil
	}
	return err
}

// RetryPause is the time between two attempts of a call.
const RetryPause = 50 * time.Millisecond

// Retry repeats a call that an overloaded member rejects, until ctx ends.
func Retry[Response any](ctx context.Context, call func() (Response, error)) (Response, error) {
	transient := []codes.Code{codes.ResourceExhausted, codes.Unavailable, codes.DeadlineExceeded, codes.Canceled}
	for {
		response, err := call()
		if ctx.Err() != nil || !slices.Contains(transient, status.Code(err)) {
			return response, err
		}
		load.Sleep(ctx, RetryPause)
	}
}

// Dial opens a connection to the member.
func (m *Member) Dial(token Token) (*grpc.ClientConn, error) {
	const window = 4 << 20 // a small one would cost both sides CPU for window updates
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(m.Server.TLS.client()),
		grpc.WithStaticStreamWindowSize(window), grpc.WithStaticConnWindowSize(window),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32), grpc.WaitForReady(true)),
		// A start is measured by the first response, so a client must reconnect without a long backoff.
		grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: load.Grace, Backoff: backoff.Config{
			BaseDelay: 5 * time.Millisecond, Multiplier: 1, MaxDelay: 5 * time.Millisecond,
		}}),
	}
	if token != "" {
		options = append(options, grpc.WithPerRPCCredentials(token))
	}
	return grpc.NewClient("passthrough:///"+m.Address(), options...)
}

// GrantLease grants a lease, because production clusters have leases.
func (c *Client) GrantLease(ctx context.Context) error {
	_, err := pb.NewLeaseClient(c.Conns[0]).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 3600})
	return err
}
