package server

import (
	"context"
	"strings"

	"github.com/balsa-raft/balsa/server/internal/clientlimit"
	"github.com/balsa-raft/balsa/server/internal/listener"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
)

// beginCall counts a call of a client, or returns why it is refused. If err says so already, it stays. The request is
// nil for calls that last. The caller calls EndCall when the call has ended.
func (s *interceptor) beginCall(
	ctx context.Context, method string, request any, err error,
) (*clientlimit.Client, error) {
	if err != nil || strings.HasPrefix(method, "/grpc.health.") {
		return nil, err
	}
	if err := listener.ConnOf(ctx).Rejection(); err != nil {
		return nil, err
	}
	c := s.clients.Enter(ctx)
	if err = s.clients.CheckCall(c); err == nil && rpcinfo.LargeReads[method] {
		err = s.mayRead(ctx, c, request)
	}
	if err != nil {
		clientlimit.EndCall(c)
		return nil, err
	}
	return c, nil
}
