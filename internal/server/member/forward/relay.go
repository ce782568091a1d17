package forward

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// relayDialTimeout keeps a member that is down from using up the client's whole timeout.
const relayDialTimeout = 1500 * time.Millisecond

// Relay makes a unary call at the member that the client has requested. The reply's error is meant for the client,
// because no other member can serve the call instead.
func (f *Forwarder) Relay(
	ctx context.Context, peers part.Peers, to balsa.NodeID, method string, request any,
) *Reply {
	unreachable := status.Errorf(codes.Unavailable, "balsa: failed to relay the request: no connection to member %s",
		to.Hex())
	dialing, cancel := context.WithTimeout(ctx, peers.Timeout(to, relayDialTimeout))
	defer cancel()
	conn, err := peers.ProxyConn(to, f.Health.View().DistanceTo(to))
	if err != nil || !conn.AwaitReady(dialing) {
		return &Reply{Err: unreachable}
	}
	client := f.NewClient(ctx, &Route{Proxy: to, Conn: conn})
	client.isRelay = true
	reply := client.Call(ctx, method, request)
	if reply.status != nil {
		reply.Err = reply.status
	}
	if !IsResult(reply.Err) {
		reply.Err = unreachable
	}
	return reply
}
