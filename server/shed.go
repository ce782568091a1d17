package server

import (
	"context"

	"github.com/balsa-raft/balsa/internal/grpcmem"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
	"google.golang.org/grpc/tap"
)

// tapped sees the header of each call before its request is read.
func (s *interceptor) tapped(ctx context.Context, call *tap.Info) (context.Context, error) {
	if err := s.budget.Admit(call.FullMethodName); err != nil {
		return ctx, err
	}
	metered, err := grpcmem.ConnOf(ctx).Begin(ctx, call, rpcinfo.Classes[call.FullMethodName])
	if err != nil {
		return ctx, s.budget.ClientErrorAs(membudget.RejectedRequest, err)
	}
	return s.metrics.Calls.Tap(metered, call)
}
