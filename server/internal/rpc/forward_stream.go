package rpc

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/network/grpcmem"
	"github.com/balsa-raft/balsa/server/concurrencypb"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/clientlimit"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
)

// streamRequests has the request type of each streaming method that is forwarded.
var streamRequests = map[string]proto.Message{
	pb.KV_RangeStream_FullMethodName:       &pb.RangeRequest{},
	pb.Watch_Watch_FullMethodName:          &pb.WatchRequest{},
	pb.Lease_LeaseKeepAlive_FullMethodName: &pb.LeaseKeepAliveRequest{},
	"/v3electionpb.Election/Observe":       &concurrencypb.LeaderRequest{},
}

// relay is a streaming call that is served through the proxy.
type relay struct {
	*Interceptor
	info     *grpc.StreamServerInfo
	client   grpc.ServerStream
	upstream grpc.ClientStream
	sending  sync.Mutex // guards upstream.SendMsg
}

// forwardStream serves a streaming call through the proxy. It also returns the context for the audit log.
func (s *Interceptor) forwardStream(
	stream grpc.ServerStream, info *grpc.StreamServerInfo, route *member.Route,
) (context.Context, error) {
	m := rpcinfo.Methods[info.FullMethod]
	stream = withIdentity(stream, s.presumedIdentity(stream.Context(), m))
	client, err := s.admitCall(stream.Context(), info.FullMethod, nil, s.checkLearner(m, nil))
	if err != nil {
		return stream.Context(), err
	}
	defer clientlimit.EndCall(client)
	client.CountUnsent(grpcmem.Of(stream.Context()))

	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	defer cancelAfterRoute(ctx, cancel, route, s.streamGrace(info.FullMethod, s.Timeout))()
	desc := &grpc.StreamDesc{ClientStreams: info.IsClientStream, ServerStreams: true}
	upstream, err := s.openAtProxy(ctx, route, info.FullMethod, desc)
	if err != nil {
		return stream.Context(), errProxyLost
	}
	header, _ := upstream.Header() // RecvMsg returns the error
	if header != nil {
		stream = withIdentity(stream, identityNamed(valueOf(header, metadataUser)))
	}
	r := &relay{
		Interceptor: s, info: info, client: s.Config.Audit.WrapStream(stream, info.FullMethod), upstream: upstream,
	}
	if r.isWatch() {
		defer context.AfterFunc(route, func() { r.sendUpstream(&pb.WatchRequest{}) })() // see isEndOfRoute
	}
	go r.copyRequests(cancel) // it ends with the call, because RecvMsg fails then
	err = r.copyResponses()
	wasCanceledHere := ctx.Err() != nil && stream.Context().Err() == nil
	if err != nil && wasCanceledHere {
		err = context.Cause(ctx)
	}
	return r.client.Context(), err
}

// streamGrace returns how long a stream may go on after a change of route. grace is for one that ends by itself.
func (s *Interceptor) streamGrace(method string, grace time.Duration) time.Duration {
	switch {
	case rpcinfo.Classes[method] == grpcmem.Short:
		return grace
	case method == pb.Watch_Watch_FullMethodName:
		return s.Config.ElectionTimeout / 5 // for watchStream.reroute
	}
	return 0
}

// isEndOfRoute reports whether a request is the empty WatchRequest with which a member asks its proxy to end a watch.
// From a client, such a request is ignored.
func isEndOfRoute(request proto.Message) bool {
	r, isWatch := request.(*pb.WatchRequest)
	return isWatch && r.RequestUnion == nil
}

func (r *relay) isWatch() bool { return r.info.FullMethod == pb.Watch_Watch_FullMethodName }

func (r *relay) sendUpstream(request proto.Message) error {
	r.sending.Lock()
	defer r.sending.Unlock()
	return r.upstream.SendMsg(request)
}

func (r *relay) copyRequests(fail context.CancelCauseFunc) {
	for more := true; more; {
		request := streamRequests[r.info.FullMethod].ProtoReflect().New().Interface()
		err := r.client.RecvMsg(request)
		if errors.Is(err, io.EOF) {
			if !r.isWatch() { // a watch ignores it, and must still get the end of the route
				r.upstream.CloseSend()
			}
			return
		}
		if err != nil {
			fail(err)
			return
		}
		if !isEndOfRoute(request) {
			more = r.sendUpstream(request) == nil && r.info.IsClientStream // copyResponses gets the error
		}
	}
}

func (r *relay) copyResponses() error {
	for {
		raw := &grpcmem.Raw{}
		err := r.upstream.RecvMsg(raw)
		r.Routing.NoteRelayed()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return r.proxyError(r.client.Context(), r.upstream, err, errProxyLost)
		}
		if err := r.send(raw); err != nil {
			return err
		}
	}
}

// watchNoticeBytesMax exceeds the size of a WatchResponse without events.
const watchNoticeBytesMax = 16 << 10

// send decodes a response if it may be the start or the end of a watch, which the audit log records.
func (r *relay) send(raw *grpcmem.Raw) error {
	defer raw.Free()
	isAuditedWatch := r.Config.Audit != nil && r.isWatch()
	if !isAuditedWatch || raw.Len() > watchNoticeBytesMax {
		return r.client.SendMsg(raw)
	}
	response := &pb.WatchResponse{}
	if err := proto.Unmarshal(raw.Bytes(), response); err != nil {
		return err
	}
	return r.client.SendMsg(response)
}

// identifiedStream has an identity in its context. Unlike userStream, it authorizes nothing.
type identifiedStream struct {
	grpc.ServerStream
	ctx context.Context
}

func withIdentity(stream grpc.ServerStream, who *authn.Identity) grpc.ServerStream {
	return identifiedStream{stream, context.WithValue(stream.Context(), authn.IdentityKey{}, who)}
}

// Context implements grpc.ServerStream.
func (s identifiedStream) Context() context.Context { return s.ctx }
