package rpc

import (
	"context"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/call/ranges"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/rpc/watchcall"
)

var errNotForwardable = status.Error(codes.Unimplemented, "balsa: this method is not forwarded: use the client port")

// NewProxyServer returns the gRPC server for the calls that degraded members forward. It has the handlers and the
// interceptors of NewServer, but not its limits: one connection carries the calls of many clients.
func NewProxyServer(m *member.Member, h *health.Server, start func(func())) *grpc.Server {
	s := NewInterceptor(m)
	s.isProxy = true
	return newServer(m, s, part.ForwardedKeepalive(m.Config.RTT()), h, start)
}

func isServedByProxy(ctx context.Context, method string) bool {
	if rpcinfo.RequestedMember(ctx) != "" {
		return rpcinfo.IsRelayable(method, nil)
	}
	// Only the steps of locks and elections are forwarded. A whole call that failed here late would delete the key with
	// which its client holds the lock after a retry.
	usesQueue := strings.HasPrefix(method, "/v3lockpb.") || strings.HasPrefix(method, "/v3electionpb.")
	return rpcinfo.IsForwardable(method) && !usesQueue
}

// setOriginID names the member that the client has called in a response's header. That member can then pass the
// response on without decoding it.
func setOriginID(ctx context.Context, response any) {
	if rpcinfo.RequestedMember(ctx) != "" {
		return // the client has called this member, through a relay
	}
	origin, _ := rpcinfo.OriginOf(ctx)
	var header *pb.ResponseHeader
	switch r := response.(type) {
	case *ranges.Response:
		header = r.Rest.Header
	case *watchcall.EventResponse:
		header = r.Response.Header
	case *pb.RangeStreamResponse:
		header = r.RangeResponse.GetHeader()
	case headed:
		header = r.GetHeader()
	}
	if header != nil {
		header.MemberId = origin.Member
	}
}

type headed interface{ GetHeader() *pb.ResponseHeader }
