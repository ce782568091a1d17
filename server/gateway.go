package server

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"sync"

	"github.com/balsa-raft/balsa/internal/grpcmem"
	"github.com/balsa-raft/balsa/server/concurrencypb"
	"github.com/balsa-raft/balsa/server/usagepb"
	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// gateway answers etcd's API in JSON, below /v3/. It calls this member's own gRPC server over a connection in
// memory. So a call over HTTP is checked, counted and ended like any other.
type gateway struct {
	budget       *budget
	clients      *clients
	bodyBytesMax int

	calls   *lane // where the gRPC server accepts the connection
	conn    *grpc.ClientConn
	handler http.Handler

	websockets sync.WaitGroup // those that are open: an http.Server does not wait for them
}

// newGateway returns a gateway that charges its calls to b and to their clients.
func newGateway(b *budget, c *clients, maxRequestBytes int) *gateway {
	// A request is longer in JSON than in gRPC: base64 adds a third, and each field has a name.
	g := &gateway{
		calls: newLane(inMemory{}), budget: b, clients: c, bodyBytesMax: 2 * (maxRequestBytes + grpcOverheadBytes),
	}
	var err error
	if g.conn, err = grpc.NewClient("passthrough:///"+inMemory{}.String(),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(g.dial),
		grpc.WithUnaryInterceptor(invokeCharged), grpc.WithStreamInterceptor(streamCharged),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithStaticStreamWindowSize(grpcmem.StreamWindowBytes),
		grpc.WithStaticConnWindowSize(grpcmem.ConnWindowBytes),
	); err != nil {
		panic(err) // nothing here depends on the configuration
	}
	// These are etcd's options. They choose the names of the fields, and leave out fields that are zero.
	marshaler := &runtime.HTTPBodyMarshaler{Marshaler: chargedJSON{&runtime.JSONPb{
		MarshalOptions:   protojson.MarshalOptions{UseProtoNames: true},
		UnmarshalOptions: protojson.UnmarshalOptions{DiscardUnknown: true},
	}}}
	mux := runtime.NewServeMux(runtime.WithMarshalerOption(runtime.MIMEWildcard, marshaler),
		runtime.WithMetadata(tellCaller),
		runtime.WithErrorHandler(writeHTTPError), runtime.WithStreamErrorHandler(streamHTTPError))
	g.handler = g.chargeHTTP(mux)
	for _, register := range []func(context.Context, *runtime.ServeMux, *grpc.ClientConn) error{
		gw.RegisterKVHandler, gw.RegisterWatchHandler, gw.RegisterLeaseHandler, gw.RegisterClusterHandler,
		gw.RegisterMaintenanceHandler, gw.RegisterAuthHandler, registerQueues,
	} {
		if err := register(context.Background(), mux, g.conn); err != nil {
			panic(err) // as above
		}
	}
	return g
}

// dial gives the gRPC server one end of a new connection, and returns the other.
func (g *gateway) dial(context.Context, string) (net.Conn, error) {
	select {
	case <-g.calls.closed:
		return nil, errors.New("this member has stopped")
	default:
	}
	near, far := net.Pipe()
	g.calls.give(far)
	return near, nil
}

func (g *gateway) close() {
	g.calls.Close()
	g.conn.Close()
}

// inMemory is the address of the gateway's end of its connection.
type inMemory struct{}

func (inMemory) Network() string { return "memory" }
func (inMemory) String() string  { return "gateway" }

// queueRoute is a path for a method for which etcd's api module has no handler: of the Lock and Election services, and
// of Balsa's own.
type queueRoute struct {
	path, method      string
	lasts             bool // the method answers more than once
	request, response proto.Message
}

var queueRoutes = []queueRoute{
	{"/v3/lock/lock", "/v3lockpb.Lock/Lock", false,
		&concurrencypb.LockRequest{}, &concurrencypb.LockResponse{}},
	{"/v3/lock/unlock", "/v3lockpb.Lock/Unlock", false,
		&concurrencypb.UnlockRequest{}, &concurrencypb.UnlockResponse{}},
	{"/v3/election/campaign", "/v3electionpb.Election/Campaign", false,
		&concurrencypb.CampaignRequest{}, &concurrencypb.CampaignResponse{}},
	{"/v3/election/proclaim", "/v3electionpb.Election/Proclaim", false,
		&concurrencypb.ProclaimRequest{}, &concurrencypb.ProclaimResponse{}},
	{"/v3/election/leader", "/v3electionpb.Election/Leader", false,
		&concurrencypb.LeaderRequest{}, &concurrencypb.LeaderResponse{}},
	{"/v3/election/observe", "/v3electionpb.Election/Observe", true,
		&concurrencypb.LeaderRequest{}, &concurrencypb.LeaderResponse{}},
	{"/v3/election/resign", "/v3electionpb.Election/Resign", false,
		&concurrencypb.ResignRequest{}, &concurrencypb.ResignResponse{}},
	{"/v3/balsa/members", "/balsa.usage.Usage/Members", false,
		&usagepb.MembersQuestion{}, &usagepb.MembersAnswer{}},
}

func registerQueues(_ context.Context, mux *runtime.ServeMux, conn *grpc.ClientConn) error {
	for _, route := range queueRoutes {
		serve := func(w http.ResponseWriter, r *http.Request, _ map[string]string) { route.serve(mux, conn, w, r) }
		if err := mux.HandlePath(http.MethodPost, route.path, serve); err != nil {
			return err
		}
	}
	return nil
}

func (q *queueRoute) serve(mux *runtime.ServeMux, conn *grpc.ClientConn, w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	in, out := runtime.MarshalerForRequest(mux, r)
	ctx, err := runtime.AnnotateContext(ctx, mux, r, q.method, runtime.WithHTTPPathPattern(q.path))
	if err != nil {
		runtime.HTTPError(r.Context(), mux, out, w, r, err)
		return
	}
	request := newMessage(q.request)
	if err := in.NewDecoder(r.Body).Decode(request); err != nil && !errors.Is(err, io.EOF) {
		runtime.HTTPError(ctx, mux, out, w, r, status.Error(codes.InvalidArgument, err.Error()))
		return
	}
	io.Copy(io.Discard, r.Body) // net/http notices that a client goes away only after the end of the body
	answer := q.call
	if q.lasts {
		answer = q.stream
	}
	md, forward, err := answer(ctx, conn, request)
	ctx = runtime.NewServerMetadataContext(ctx, md)
	if err != nil {
		runtime.HTTPError(ctx, mux, out, w, r, err)
		return
	}
	forward(ctx, mux, out, w, r)
}

// forwarder writes an answer.
type forwarder func(context.Context, *runtime.ServeMux, runtime.Marshaler, http.ResponseWriter, *http.Request)

func (q *queueRoute) call(
	ctx context.Context, conn *grpc.ClientConn, request proto.Message,
) (md runtime.ServerMetadata, _ forwarder, err error) {
	response := newMessage(q.response)
	err = conn.Invoke(ctx, q.method, request, response, grpc.Header(&md.HeaderMD), grpc.Trailer(&md.TrailerMD))
	forward := func(
		ctx context.Context, mux *runtime.ServeMux, out runtime.Marshaler, w http.ResponseWriter, r *http.Request,
	) {
		runtime.ForwardResponseMessage(ctx, mux, out, w, r, response)
	}
	return md, forward, err
}

func (q *queueRoute) stream(
	ctx context.Context, conn *grpc.ClientConn, request proto.Message,
) (md runtime.ServerMetadata, _ forwarder, err error) {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, q.method)
	if err != nil {
		return md, nil, err
	}
	if err := errors.Join(stream.SendMsg(request), stream.CloseSend()); err != nil {
		return md, nil, err
	}
	if md.HeaderMD, err = stream.Header(); err != nil {
		return md, nil, err
	}
	next := func() (proto.Message, error) {
		response := newMessage(q.response)
		return response, stream.RecvMsg(response)
	}
	forward := func(
		ctx context.Context, mux *runtime.ServeMux, out runtime.Marshaler, w http.ResponseWriter, r *http.Request,
	) {
		runtime.ForwardResponseStream(ctx, mux, out, w, r, next)
	}
	return md, forward, nil
}

func newMessage(like proto.Message) proto.Message { return like.ProtoReflect().New().Interface() }

// withWebsockets returns the handler, extended to accept calls over websockets.
func (g *gateway) withWebsockets() http.Handler {
	return overWebsocket(g.handler, g.bodyBytesMax, &g.websockets)
}
