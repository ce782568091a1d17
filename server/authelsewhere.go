package server

import (
	"context"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// leftElsewhere returns for how long a token counts at the other members.
func (s *member) leftElsewhere(ctx context.Context, token string) time.Duration {
	select {
	case s.tokens.PeerLookups <- struct{}{}:
		defer func() { <-s.tokens.PeerLookups }()
	default:
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, authn.PeerLookupTimeout)
	defer cancel()
	members := s.node.Status().Members
	left := make([]time.Duration, len(members))
	var asked sync.WaitGroup
	for i, m := range members {
		if m.ID != balsa.NodeID(s.config.ID) {
			asked.Go(func() {
				var answer durationpb.Duration
				conn, err := s.peers.Conn(m.ID)
				if err == nil && conn.Invoke(ctx, "/balsa.Tokens/Left", wrapperspb.String(token), &answer) == nil {
					left[i] = answer.AsDuration()
				}
			})
		}
	}
	asked.Wait()
	most := time.Duration(0)
	for _, d := range left {
		most = max(most, d)
	}
	return min(most, s.tokens.TTL)
}

// tokensService tells other members for how long a token counts here.
func tokensService(m *member) *grpc.ServiceDesc {
	const name = "balsa.Tokens"
	return &grpc.ServiceDesc{ServiceName: name, Methods: []grpc.MethodDesc{
		etcdapi.UnaryMethod(name, "Left", func(_ context.Context, token *wrapperspb.StringValue) (*durationpb.Duration,
			error) {
			return durationpb.New(m.tokens.Remaining(token.Value)), nil
		}),
	}}
}
