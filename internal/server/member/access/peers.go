package access

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// TokenRemainingAtPeers returns a token's longest remaining lifetime at the other members.
func (s *Checker) TokenRemainingAtPeers(ctx context.Context, token string) time.Duration {
	select {
	case s.Tokens.PeerLookups <- struct{}{}:
		defer func() { <-s.Tokens.PeerLookups }()
	default:
		return 0
	}
	members := s.Node.Status().Members
	remaining := make([]time.Duration, len(members))
	var asked sync.WaitGroup
	for i, m := range members {
		if m.ID != balsa.NodeID(s.ID) {
			asked.Go(func() {
				ctx, cancel := context.WithTimeout(ctx, s.Peers.Timeout(m.ID, authn.PeerLookupTimeout))
				defer cancel()
				var resp durationpb.Duration
				conn, err := s.Peers.Conn(m.ID)
				if err == nil && conn.Invoke(ctx, "/balsa.Tokens/Left", wrapperspb.String(token), &resp) == nil {
					remaining[i] = resp.AsDuration()
				}
			})
		}
	}
	asked.Wait()
	longest := time.Duration(0)
	for _, d := range remaining {
		longest = max(longest, d)
	}
	return min(longest, s.Tokens.TTL)
}

const peerService = "balsa.Tokens"

// PeerService reports to other members a token's remaining lifetime here, and whether clients must log in.
func (s *Checker) PeerService() *grpc.ServiceDesc {
	left := func(_ context.Context, token *wrapperspb.StringValue) (*durationpb.Duration, error) {
		return durationpb.New(s.Tokens.Remaining(token.Value)), nil
	}
	required := func(context.Context, *emptypb.Empty) (*wrapperspb.BoolValue, error) {
		return wrapperspb.Bool(s.mayRequireLogin()), nil
	}
	return &grpc.ServiceDesc{ServiceName: peerService, Methods: []grpc.MethodDesc{
		etcdapi.UnaryMethod(peerService, "Left", left), etcdapi.UnaryMethod(peerService, "Required", required),
	}}
}
