package rpc

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/server/concurrencypb"
	"github.com/balsa-raft/balsa/server/internal/auditing"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	"github.com/balsa-raft/balsa/server/internal/ranges"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
)

// A proxy sends this metadata to the member that has forwarded a call.
const (
	// metadataResponseBytes in the header of a unary call is the size of the response.
	metadataResponseBytes = "balsa-proxy-response-bytes"
	// metadataUser in the trailer, and in the header of a stream, is the authenticated user.
	metadataUser = "balsa-proxy-user-bin"
	// metadataNote in the trailer is the auditing.Note as JSON. A status without it does not come from a handler.
	metadataNote = "balsa-proxy-note-bin"
)

var errNotForwardable = status.Error(codes.Unimplemented, "balsa: this method is not forwarded: use the client port")

// NewProxyServer returns the gRPC server for the calls that degraded members forward. It has the handlers and the
// interceptors of NewServer, but not its Options: one connection carries the calls of many clients.
func NewProxyServer(m *member.Member, h *health.Server, start func(func())) *grpc.Server {
	return newServer(&Interceptor{Member: m, isProxy: true}, raftnode.ForwardedKeepalive(), h, start)
}

// reportToOrigin sends what the member that has forwarded a call needs for its memory budget and its audit log.
func reportToOrigin(c *rpcinfo.Call) {
	if c.ResponseBytes > 0 {
		grpc.SetHeader(c.Ctx, metadata.Pairs(metadataResponseBytes, strconv.Itoa(c.ResponseBytes)))
	}
	note := auditing.NoteOf(c.Ctx)
	encoded, _ := json.Marshal(note) // it has only strings and bytes
	user := cmp.Or(authn.UserOf(c.Ctx), note.User)
	grpc.SetTrailer(c.Ctx, metadata.Pairs(metadataNote, string(encoded), metadataUser, user))
}

// setOriginID names the member that the client has called in a response's header. That member can then pass the
// response on without decoding it.
func setOriginID(ctx context.Context, response any) {
	origin, _ := rpcinfo.OriginOf(ctx)
	var header *pb.ResponseHeader
	switch r := response.(type) {
	case *ranges.Response:
		header = r.Rest.Header
	case *eventResponse:
		header = r.response.Header
	case *pb.RangeStreamResponse:
		header = r.RangeResponse.GetHeader()
	case headed[pb.ResponseHeader]:
		header = r.GetHeader()
	case headed[concurrencypb.ResponseHeader]:
		r.GetHeader().MemberId = origin.Member
	}
	if header != nil {
		header.MemberId = origin.Member
	}
}

type headed[Header any] interface{ GetHeader() *Header }
