// Package forward sends the calls of a degraded member's clients to a proxy (ADR 36). The Router chooses the proxy, and
// the Forwarder makes the calls.
//
// Of the store, this path may use only Auth, Revision and Size: the other methods take a lock that a stalled applier
// may hold.
package forward

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
)

// These errors mean that a proxy has given no result. Clients never see them.
var (
	ErrUnserved    = errors.New("the call has had no effect at the proxy")
	ErrInterrupted = errors.New("the call may have had an effect at the proxy")
)

// IsResult reports whether err, which may be nil, is what any member would have responded.
func IsResult(err error) bool { return err != ErrUnserved && err != ErrInterrupted }

// clientMetadata are the keys that are passed on to the proxy. With all keys, a client could set its rpcinfo.Origin.
var clientMetadata = []string{
	rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger, rpctypes.MetadataRequireLeaderKey,
	rpctypes.MetadataClientAPIVersionKey, etcdapi.MetadataForce, etcdapi.MetadataReplaces, etcdapi.MetadataPriority,
	etcdapi.MetadataReplica, etcdapi.MetadataVoters,
}

// RouteOf returns the route that a call may use, or nil. Two members could pass a forwarded call back and forth.
func (f *Forwarder) RouteOf(ctx context.Context) *Route {
	if route := f.Routing.Route(); route != nil && !rpcinfo.IsForwarded(ctx) {
		return route
	}
	return nil
}

// Client calls a proxy on behalf of one client.
type Client struct {
	*Forwarder
	route  *Route
	Origin rpcinfo.Origin

	isRelay bool // the client has chosen the member: see Relay
}

// NewClient returns a client for the call of ctx, whose identity must be in ctx.
func (f *Forwarder) NewClient(ctx context.Context, route *Route) Client {
	who := authn.IdentityOf(ctx)
	return Client{Forwarder: f, route: route, Origin: rpcinfo.Origin{
		Member: f.View.SelfID, Address: rpcinfo.ClientAddress(ctx), CertificateUser: f.Access.CertificateUser(ctx),
		WantsNote: WantsNote(ctx, f.Audit), OwnsExpiry: who != nil && who.Token != nil,
	}}
}

// Open starts a call, or returns ErrUnserved. The caller must cancel ctx.
func (p Client) Open(ctx context.Context, method string) (grpc.ClientStream, error) {
	conn := p.route.Conn
	if conn.GetState() != connectivity.Ready { // the call would wait for the dial, and miss the next route
		conn.Connect()
		return nil, ErrUnserved
	}
	md := p.Origin.Metadata()
	for _, key := range clientMetadata {
		md.Set(key, metadata.ValueFromIncomingContext(ctx, key)...)
	}
	if p.isRelay {
		md.Set(dial.MetadataMember, p.route.Proxy.Hex())
	}
	conn.StartRequest()
	context.AfterFunc(ctx, conn.FinishRequest)
	clientStreams, isStream := p.Budget.Meter.ClientStreams[method]
	desc := &grpc.StreamDesc{ClientStreams: clientStreams, ServerStreams: isStream}
	upstream, err := conn.NewStream(metadata.NewOutgoingContext(ctx, md), desc, method,
		grpc.ForceCodecV2(grpcmem.RawCodec{}))
	if err != nil {
		return nil, ErrUnserved
	}
	if !p.isRelay { // the metric is a sign of a degraded member
		p.Metrics.Forwarded.Inc()
	}
	return upstream, nil
}

// Reply is how a unary call has ended at the proxy.
type Reply struct {
	Raw             grpcmem.Raw
	Header, Trailer metadata.MD
	Err             error
	status          error // before Classify
}

// KeepRejection makes a rejection for a limit the result, if this member is stalled. Here the call would hang, and a
// write would be checked against stale state.
func (r *Reply) KeepRejection(f *Forwarder) {
	if r.Err == ErrUnserved && status.Code(r.status) == codes.ResourceExhausted && f.isStalled() {
		r.Err = r.status
	}
}

func (f *Forwarder) isStalled() bool { return f.Health.View().Self.IsStalled() }

// Call makes a unary call. The response is reserved in the account of ctx.
func (p Client) Call(ctx context.Context, method string, request any) *Reply {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	upstream, err := p.Open(ctx, method)
	if err != nil {
		return &Reply{Err: err}
	}
	upstream.SendMsg(request) // RecvMsg returns the errors of both
	r := &Reply{}
	r.Header, _ = upstream.Header()
	bytes := numberOf(r.Header, metadataResponseBytes)
	done, err := p.Responses.ReserveBytes(ctx, 0, bytes) // until RecvMsg, flow control keeps the response at the proxy
	if err != nil {
		return &Reply{Err: p.dropped(ctx, method, request, err)}
	}
	defer done()
	r.status = upstream.RecvMsg(&r.Raw)
	r.Err = Classify(upstream, r.status)
	r.Trailer = upstream.Trailer()
	return r
}

// dropped returns the error of a call whose response this member has no memory for.
func (p Client) dropped(ctx context.Context, method string, request any, err error) error {
	switch {
	case ctx.Err() != nil:
		return ErrInterrupted
	case rpcinfo.Methods[method].IsReadOnly(request):
		return p.Budget.ClientError(err)
	}
	return p.Responses.Dropped(ctx, err)
}

// Classify replaces the errors that describe the proxy, and not the request.
func Classify(upstream grpc.ClientStream, err error) error {
	if err == nil {
		return nil
	}
	code, isOwn := status.Code(err), etcdapi.IsBalsaOnly(err)
	timedOut := code == codes.DeadlineExceeded || etcdapi.IsOrExtendsError(err, rpctypes.ErrGRPCTimeout)
	wasHandled := valueOf(upstream.Trailer(), metadataNote) != ""
	switch {
	case code == codes.ResourceExhausted && isOwn: // also before the handler
		return ErrUnserved
	case !wasHandled, code == codes.Canceled, timedOut:
		return ErrInterrupted
	case etcdapi.IsOrExtendsError(err, memberErrors...):
		return ErrUnserved
	case code == codes.Unavailable && isOwn && !errors.Is(err, etcdapi.ErrWatchReauth):
		return ErrUnserved
	}
	return err
}

// memberErrors are those of etcd's errors that another member may not have. A write has had no effect.
var memberErrors = []error{
	rpctypes.ErrGRPCStopped, rpctypes.ErrGRPCNoLeader, rpctypes.ErrGRPCLeaderChanged,
	rpctypes.ErrGRPCRequestTooManyRequests, rpctypes.ErrGRPCNotSupportedForLearner,
}

// Decode frees raw, and charges the message to the call.
func Decode[M proto.Message](ctx context.Context, raw *grpcmem.Raw, m M) (M, error) {
	b := raw.Bytes()
	raw.Free()
	if err := budget.Of(ctx).Await(ctx, int64(len(b))+grpcmem.DecodedBytes(m, b)); err != nil {
		return m, err
	}
	return m, proto.Unmarshal(b, m)
}

// Receive returns the next message of a stream, and charges it to the account of ctx.
func Receive[M proto.Message](ctx context.Context, upstream grpc.ClientStream, m M) (M, error) {
	var raw grpcmem.Raw
	if err := upstream.RecvMsg(&raw); err != nil {
		return m, Classify(upstream, err)
	}
	if _, err := Decode(ctx, &raw, m); err != nil {
		return m, ErrInterrupted
	}
	return m, nil
}
