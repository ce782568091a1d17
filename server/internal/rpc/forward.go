package rpc

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/internal/encoding/priority"
	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/internal/network/grpcmem"
	"github.com/balsa-raft/balsa/internal/wakeup"
	"github.com/balsa-raft/balsa/server/internal/auditing"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
)

// A degraded member forwards its clients' calls to a proxy (ADR 36). Of the store, this path may use only Auth and
// Size: the other methods take a lock that a stalled applier holds.

// On the code of these errors, etcd's clients repeat a read, resume their watches and reopen their keepalive stream.
var (
	errRerouted = status.Error(codes.Unavailable,
		"balsa: this member started or stopped forwarding requests to another member: try again")
	errProxyLost = status.Error(codes.Unavailable,
		"balsa: this member is degraded, and failed to forward the request: try again, or use another member")
)

// clientMetadata are the keys that are passed on to the proxy. With all keys, a client could set its rpcinfo.Origin.
var clientMetadata = []string{
	rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger, rpctypes.MetadataRequireLeaderKey,
	rpctypes.MetadataClientAPIVersionKey, etcdapi.MetadataForce, etcdapi.MetadataReplaces, priority.Metadata,
}

// routeFor returns the route of a new call, or nil if it is served here. Such a call can be taken over until its
// handler claims it.
func (s *Interceptor) routeFor(call *grpcmem.Call, m *rpcinfo.Method, task localCall) *member.Route {
	if m.WhenDegraded == rpcinfo.Local {
		return nil
	}
	call.AllowTakeover(task) // first, or a route that starts now would miss the call
	if s.isProxy {
		return nil // two members could pass a call back and forth
	}
	return s.Routing.Route()
}

// presumedIdentity authenticates a client against the local state, which may be stale. It grants nothing: it is for the
// client limits, and for the audit log if the proxy does not respond.
func (s *Interceptor) presumedIdentity(ctx context.Context, m *rpcinfo.Method) *authn.Identity {
	a := s.Store.Auth()
	if !a.Enabled() {
		return nil
	}
	return s.IdentifyFor(ctx, a, m)
}

// openAtProxy starts a client's call at the proxy. The caller must cancel ctx.
func (s *Interceptor) openAtProxy(
	ctx context.Context, route *member.Route, method string, desc *grpc.StreamDesc,
) (grpc.ClientStream, error) {
	md := rpcinfo.Origin{
		Member: s.View.SelfID, Address: rpcinfo.ClientAddress(ctx), CertificateUser: s.CertificateUser(ctx),
		WantsNote: wantsNote(ctx, s.Config.Audit),
	}.Metadata()
	for _, key := range clientMetadata {
		md.Set(key, metadata.ValueFromIncomingContext(ctx, key)...)
	}
	route.Conn.StartRequest()
	context.AfterFunc(ctx, route.Conn.FinishRequest)
	ctx = metadata.NewOutgoingContext(ctx, md)
	return route.Conn.NewStream(ctx, desc, method, grpc.ForceCodecV2(grpcmem.RawCodec{}))
}

// cancelAfterRoute cancels a call that outlasts its route by grace. The proxy may have stalled.
func cancelAfterRoute(
	ctx context.Context, cancel context.CancelCauseFunc, route *member.Route, grace time.Duration,
) (stop func() bool) {
	return context.AfterFunc(route, func() {
		select {
		case <-time.After(grace):
			cancel(errRerouted)
		case <-ctx.Done():
		}
	})
}

var errNotSent = errors.New("the request was not sent to the proxy")

// notSentRetry is the interval at which a call that was not sent looks for a connected proxy.
const notSentRetry = 20 * time.Millisecond

// forward serves a unary call through a proxy. It sends the request once. While the proxy is unreachable, it waits for
// the connection or the next route, because clients do not retry a write.
func (s *Interceptor) forward(call *unaryCall, route *member.Route, request any) (any, error) {
	for started := time.Now(); route != nil; route = s.Routing.Route() {
		response, err := s.tryForward(call, route, request)
		if !errors.Is(err, errNotSent) {
			return response, err
		}
		if time.Since(started) >= s.Timeout || !wakeup.Sleep(call, notSentRetry) {
			break
		}
	}
	return nil, cmp.Or(etcdapi.ContextError(call), errProxyLost)
}

func (s *Interceptor) tryForward(call *unaryCall, route *member.Route, request any) (any, error) {
	if route.Conn.GetState() != connectivity.Ready { // the call would wait for the dial, and miss the next route
		route.Conn.Connect()
		return nil, errNotSent
	}
	isRead := call.counted.Method.IsReadOnly(request)
	grace, broken := s.Timeout, rpctypes.ErrGRPCTimeout // any other error would promise that a write had no effect
	if isRead {
		grace, broken = s.Config.ElectionTimeout, errProxyLost
	}
	ctx, cancel := context.WithCancelCause(call.Context)
	defer cancel(nil)
	if rpcinfo.Classes[call.method] != grpcmem.Long { // a client that waits for a lock would lose its turn
		defer cancelAfterRoute(ctx, cancel, route, grace)()
	}
	upstream, err := s.openAtProxy(ctx, route, call.method, &grpc.StreamDesc{})
	if err != nil {
		return nil, errNotSent
	}
	upstream.SendMsg(request) // RecvMsg returns the errors of both
	header, _ := upstream.Header()
	bytes, _ := strconv.ParseInt(valueOf(header, metadataResponseBytes), 10, 64)
	done, err := s.ReserveResponse(call, 0, bytes) // until RecvMsg, flow control keeps the response at the proxy
	if err != nil {
		return nil, s.dropped(call, isRead, err)
	}
	defer done()
	raw := &grpcmem.Raw{}
	err = upstream.RecvMsg(raw)
	s.Routing.NoteRelayed()
	adoptTrailer(call, upstream.Trailer())
	if err != nil {
		return nil, s.proxyError(call, upstream, err, broken)
	}
	s.RelayHeader(call, header)
	response, err := s.completeResponse(call, raw)
	return response, s.dropped(call, isRead, err)
}

// dropped returns the client's error if err keeps this member from passing a response on.
func (s *Interceptor) dropped(ctx context.Context, isRead bool, err error) error {
	if err == nil || isRead {
		return s.Budget.ClientError(err)
	}
	return s.ResponseDropped(ctx, err)
}

// proxyError returns err if it is the proxy's response, and broken if the call was interrupted.
func (s *Interceptor) proxyError(ctx context.Context, upstream grpc.ClientStream, err, broken error) error {
	if errors.Is(err, rpctypes.ErrGRPCNoLeader) && s.View.HasLeader() {
		return errProxyLost // on "no leader", etcd's client would give up its watches and leases
	}
	st := status.Convert(err)
	wasHandled := valueOf(upstream.Trailer(), metadataNote) != "" && st.Code() != codes.Canceled
	wasShed := st.Code() == codes.ResourceExhausted && strings.HasPrefix(st.Message(), "balsa: ")
	if wasHandled || wasShed {
		return err
	}
	return cmp.Or(etcdapi.ContextError(ctx), broken)
}

// adoptTrailer passes the reason for an error to the client, and the proxy's note to the audit log.
func adoptTrailer(call *unaryCall, trailer metadata.MD) {
	reason := valueOf(trailer, etcdapi.MetadataReason)
	if reason != "" {
		grpc.SetTrailer(call, metadata.Pairs(etcdapi.MetadataReason, reason))
	}
	note := auditing.NoteOf(call)
	if json.Unmarshal([]byte(valueOf(trailer, metadataNote)), note) == nil {
		call.Identity = identityNamed(valueOf(trailer, metadataUser))
	}
}

func identityNamed(user string) *authn.Identity {
	return &authn.Identity{Caller: auth.Caller{User: user}}
}

func valueOf(md metadata.MD, key string) string { return strings.Join(md[key], "") }

// completeResponse decodes the responses that this member adds to, or that its audit log describes.
func (s *Interceptor) completeResponse(call *unaryCall, raw *grpcmem.Raw) (any, error) {
	switch call.request.(type) {
	case *pb.StatusRequest:
		ofProxy, err := decode(call, raw, &pb.StatusResponse{})
		return statusFromProxy(call, s.Member, ofProxy), err
	case *pb.MemberAddRequest:
		return decode(call, raw, &pb.MemberAddResponse{})
	case *pb.TxnRequest:
		if s.Config.Audit != nil {
			return decode(call, raw, &pb.TxnResponse{})
		}
	}
	return raw, nil
}

// decode frees raw, and charges the message to the call.
func decode[M proto.Message](ctx context.Context, raw *grpcmem.Raw, m M) (M, error) {
	b := raw.Bytes()
	raw.Free()
	if err := memory.Of(ctx).Await(ctx, int64(len(b))+grpcmem.DecodedBytes(m, b)); err != nil {
		return m, err
	}
	return m, proto.Unmarshal(b, m)
}
