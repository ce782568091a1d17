// Package gateway serves etcd's API as JSON over HTTP and websockets, and charges the memory that this takes.
package gateway

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"sync"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrencypb"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// Gateway serves etcd's API as JSON under /v3/. It calls this member's gRPC server over an in-memory connection, so a
// call over HTTP is checked, counted and canceled like any other.
type Gateway struct {
	budget       *admit.Budget
	clients      *admit.Tracker
	BodyBytesMax int

	Listener *listener.Queue // where the gRPC server accepts the connection
	conn     *grpc.ClientConn
	Handler  http.Handler

	Websockets sync.WaitGroup // the open websockets, which http.Server does not wait for
}

// New returns a gateway that charges its calls to b and to their clients.
func New(b *admit.Budget, c *admit.Tracker, maxRequestBytes int) *Gateway {
	// A request is longer in JSON than in gRPC: base64 adds a third, and each field has a name.
	g := &Gateway{
		Listener: listener.NewQueue(inMemory{}), budget: b, clients: c,
		BodyBytesMax: 2 * (maxRequestBytes + etcdapi.GRPCOverheadBytes),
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
	// These are etcd's options: they select the field names, and omit zero values.
	marshaler := &runtime.HTTPBodyMarshaler{Marshaler: chargedJSON{&runtime.JSONPb{
		MarshalOptions:   protojson.MarshalOptions{UseProtoNames: true},
		UnmarshalOptions: protojson.UnmarshalOptions{DiscardUnknown: true},
	}}}
	mux := runtime.NewServeMux(runtime.WithMarshalerOption(runtime.MIMEWildcard, marshaler),
		runtime.WithMetadata(rpcinfo.GatewayMetadata),
		runtime.WithErrorHandler(writeHTTPError), runtime.WithStreamErrorHandler(streamHTTPError))
	g.Handler = g.chargeHTTP(mux)
	for _, register := range []func(context.Context, *runtime.ServeMux, *grpc.ClientConn) error{
		gw.RegisterKVHandler, gw.RegisterWatchHandler, gw.RegisterLeaseHandler, gw.RegisterClusterHandler,
		gw.RegisterMaintenanceHandler, gw.RegisterAuthHandler, registerExtraRoutes,
	} {
		if err := register(context.Background(), mux, g.conn); err != nil {
			panic(err) // as above
		}
	}
	return g
}

// dial gives the gRPC server one end of a new connection, and returns the other.
func (g *Gateway) dial(context.Context, string) (net.Conn, error) {
	select {
	case <-g.Listener.Closed:
		return nil, errors.New("this member has stopped")
	default:
	}
	near, far := net.Pipe()
	g.Listener.Push(far)
	return near, nil
}

func (g *Gateway) Close() {
	g.Listener.Close()
	g.conn.Close()
}

// inMemory is the address of the gateway's end of its connection.
type inMemory struct{}

func (inMemory) Network() string { return "memory" }
func (inMemory) String() string  { return "gateway" }

// extraRoute is a route for a method that etcd's api module has no handler for: those of the Lock and Election
// services, and Balsa's own.
type extraRoute struct {
	path, Method      string
	isStream          bool // a server-streaming RPC
	Request, Response proto.Message
}

var ExtraRoutes = []extraRoute{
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
	{"/v3/balsa/diagnosis", diagnosis.MethodDiagnose, false, &grpcjson.Request{}, &grpcjson.Response{}},
	{"/v3/balsa/outage", diagnosis.MethodOutage, false, &grpcjson.Request{}, &grpcjson.Response{}},
	{"/v3/balsa/history", "/balsa.History/Get", false, &grpcjson.Request{}, &grpcjson.Response{}},
	{"/v3/balsa/members", "/balsa.usage.Usage/Members", false,
		&usagepb.MembersQuestion{}, &usagepb.MembersAnswer{}},
	{"/v3/balsa/requests", "/balsa.usage.Usage/Requests", false,
		&usagepb.Question{}, &usagepb.RequestsAnswer{}},
	{"/v3/balsa/space", "/balsa.usage.Usage/Space", false,
		&usagepb.Question{}, &usagepb.SpaceAnswer{}},
}

func registerExtraRoutes(_ context.Context, mux *runtime.ServeMux, conn *grpc.ClientConn) error {
	for _, route := range ExtraRoutes {
		serve := func(w http.ResponseWriter, r *http.Request, _ map[string]string) { route.serve(mux, conn, w, r) }
		if err := mux.HandlePath(http.MethodPost, route.path, serve); err != nil {
			return err
		}
	}
	return nil
}

func (q *extraRoute) serve(mux *runtime.ServeMux, conn *grpc.ClientConn, w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	in, out := runtime.MarshalerForRequest(mux, r)
	ctx, err := runtime.AnnotateContext(ctx, mux, r, q.Method, runtime.WithHTTPPathPattern(q.path))
	if err != nil {
		runtime.HTTPError(r.Context(), mux, out, w, r, err)
		return
	}
	request := NewMessage(q.Request)
	if err := in.NewDecoder(r.Body).Decode(request); err != nil && !errors.Is(err, io.EOF) {
		runtime.HTTPError(ctx, mux, out, w, r, status.Error(codes.InvalidArgument, err.Error()))
		return
	}
	io.Copy(io.Discard, r.Body) // net/http detects a disconnect only after the body is read
	invoke := q.call
	if q.isStream {
		invoke = q.stream
	}
	md, forward, err := invoke(ctx, conn, request)
	ctx = runtime.NewServerMetadataContext(ctx, md)
	if err != nil {
		runtime.HTTPError(ctx, mux, out, w, r, err)
		return
	}
	forward(ctx, mux, out, w, r)
}

// forwarder writes a response.
type forwarder func(context.Context, *runtime.ServeMux, runtime.Marshaler, http.ResponseWriter, *http.Request)

func (q *extraRoute) call(
	ctx context.Context, conn *grpc.ClientConn, request proto.Message,
) (md runtime.ServerMetadata, _ forwarder, err error) {
	response := NewMessage(q.Response)
	err = conn.Invoke(ctx, q.Method, request, response, grpc.Header(&md.HeaderMD), grpc.Trailer(&md.TrailerMD))
	forward := func(
		ctx context.Context, mux *runtime.ServeMux, out runtime.Marshaler, w http.ResponseWriter, r *http.Request,
	) {
		runtime.ForwardResponseMessage(ctx, mux, out, w, r, response)
	}
	return md, forward, err
}

func (q *extraRoute) stream(
	ctx context.Context, conn *grpc.ClientConn, request proto.Message,
) (md runtime.ServerMetadata, _ forwarder, err error) {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, q.Method)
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
		response := NewMessage(q.Response)
		return response, stream.RecvMsg(response)
	}
	forward := func(
		ctx context.Context, mux *runtime.ServeMux, out runtime.Marshaler, w http.ResponseWriter, r *http.Request,
	) {
		runtime.ForwardResponseStream(ctx, mux, out, w, r, next)
	}
	return md, forward, nil
}

func NewMessage(prototype proto.Message) proto.Message {
	return prototype.ProtoReflect().New().Interface()
}

// WithWebsockets returns the handler, extended to accept calls over websockets.
func (g *Gateway) WithWebsockets() http.Handler {
	return overWebsocket(g.Handler, g.BodyBytesMax, &g.Websockets)
}
