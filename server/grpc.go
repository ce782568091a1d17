package server

import (
	"context"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/grpcmem"
	"github.com/balsa-raft/balsa/server/internal/auditing"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/clientlimit"
	"github.com/balsa-raft/balsa/server/internal/listener"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/ranges"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
)

// grpcOptions are the transport settings of the gRPC server. server.Config documents them.
type grpcOptions struct {
	KeepAliveMinTime, KeepAliveInterval, KeepAliveTimeout time.Duration
	MaxConcurrentStreams                                  uint32
}

// interceptor runs around every handler: admission, authorization, client limits, metrics and the audit log.
type interceptor struct{ *member }

// newGRPC returns the gRPC server for clients. start runs a goroutine that the caller waits for when it closes.
func newGRPC(m *member, c grpcOptions, h *health.Server, start func(func())) *grpc.Server {
	s := &interceptor{m}
	options := append(s.budget.Meter.Options(),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: c.KeepAliveMinTime}),
		grpc.UnknownServiceHandler(unimplemented),
		grpc.StreamInterceptor(s.answerStream), grpc.InTapHandle(s.tapped),
		grpc.ConnectionTimeout(listener.HandshakeTimeout), grpc.Creds(listener.NewCredentials(&s.budget.Meter)),
		// A new goroutine for each call would have to grow its stack each time. These have grown theirs already.
		grpc.NumStreamWorkers(streamWorkers),
	)
	if c.KeepAliveInterval > 0 {
		pings := keepalive.ServerParameters{Time: c.KeepAliveInterval, Timeout: c.KeepAliveTimeout}
		options = append(options, grpc.KeepaliveParams(pings))
	}
	if c.MaxConcurrentStreams > 0 {
		options = append(options, grpc.MaxConcurrentStreams(c.MaxConcurrentStreams))
	}
	g := grpc.NewServer(options...)
	registerServices(meteredRegistrar{g, s}, m, h, start)
	s.metrics.Calls.Register(g)
	return g
}

func registerServices(g grpc.ServiceRegistrar, m *member, h *health.Server, start func(func())) {
	g.RegisterService(&pb.KV_ServiceDesc, &kvService{member: m})
	g.RegisterService(&pb.Watch_ServiceDesc, &watchService{member: m})
	g.RegisterService(&pb.Lease_ServiceDesc, &leaseService{member: m})
	g.RegisterService(&pb.Cluster_ServiceDesc, &clusterService{member: m})
	snapshots := newSnapshotter(m, start)
	g.RegisterService(&pb.Maintenance_ServiceDesc, &maintenanceService{member: m, snapshots: snapshots})
	g.RegisterService(&pb.Auth_ServiceDesc, &authService{member: m})
	queues := &queues{kvService: &kvService{member: m}, leases: &leaseService{member: m}}
	g.RegisterService((&lockService{queues}).description(), nil)
	g.RegisterService((&electionService{queues}).description(), nil)
	g.RegisterService(newUsage(m).description(), nil)
	g.RegisterService(recorderService{m}.description(), nil)
	grpc_health_v1.RegisterHealthServer(g, h)
}

// streamWorkers is how many goroutines serve calls. A call beyond them gets a goroutine of its own. A call that
// waits for the cluster keeps its worker, so there are as many workers as calls are often open.
const streamWorkers = 256

// callContext is the context of a call that answers once. It belongs to the goroutine of the call.
type callContext struct {
	context.Context
	began    time.Time
	term     uint64          // the term that this member knew when the call began
	identity *authn.Identity // nil while authentication is off
	agreed   time.Duration   // how long a read waited until this member was fresh enough; 0 for writes
	// encoded is a large answer to a range. It takes the place of the handler's response.
	encoded  *ranges.Response
	memory   *grpcmem.Call
	rejected error // why the request was not decoded
	audit    auditing.Note
}

// Value implements context.Context. It has the identity for UserOf.
func (c *callContext) Value(key any) any {
	if key == (authn.IdentityKey{}) && c.identity != nil {
		return c.identity
	}
	if key == (auditing.NoteKey{}) {
		return &c.audit
	}
	return c.Context.Value(key)
}

// answerCall runs around the handler of every method that answers once.
func (s *interceptor) answerCall(
	ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler,
) (any, error) {
	defer listener.ConnOf(ctx).Use().Unuse()
	of := ctx.(*callContext)
	ctx, of.began, of.term = of.Context, time.Now(), s.view.term.Load()
	counted, err := s.metrics.Calls.CallStarted(info.FullMethod), of.rejected
	var response any
	if err == nil {
		err = s.mayAnswer(of, counted.Method, request)
	}
	rights := s.store.Auth()
	if err == nil {
		of.identity, err = s.mayCall(ctx, counted.Method, request, nil)
	}
	client, err := s.beginCall(of, info.FullMethod, request, err)
	defer clientlimit.EndCall(client)
	if err == nil {
		client.CountUnsent(of.memory)
		response, err = handle(of, request)
		err = s.budget.ClientError(err)
	}
	if err == nil {
		if err = s.stillMay(ctx, counted.Method, request, rights, nil); err != nil {
			of.encoded.Free()
			response, of.encoded = nil, nil
		}
	}
	if of.encoded != nil {
		response = of.encoded
	}
	var encoded *grpcmem.Encoded
	if err == nil {
		encoded, err = s.encodeResponse(of, counted.Method, request, response)
	}
	s.ended(&rpcinfo.Call{Ctx: of, Method: info.FullMethod, Request: request, Response: response,
		Took: time.Since(of.began), Err: err}, counted)
	return encoded, err
}

// answerStream runs around the handler of every call that lasts.
func (s *interceptor) answerStream(
	srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler,
) error {
	metered := grpcmem.Of(stream.Context())
	if !metered.Enter(stream) {
		return rpctypes.ErrGRPCCanceled
	}
	defer metered.Leave()
	defer listener.ConnOf(stream.Context()).Use().Unuse()
	stream = &meteredStream{stream, s, metered}
	counted, began := s.metrics.Calls.CallStarted(info.FullMethod), time.Now()
	var err error
	if counted != nil {
		stream = s.metrics.Calls.CountStream(stream, counted)
		stream = s.newUserStream(stream, counted.Method)
		err = s.mayAnswer(stream.Context(), counted.Method, nil)
	}
	stream = s.config.audit.WrapStream(stream, info.FullMethod)
	client, err := s.beginCall(stream.Context(), info.FullMethod, nil, err)
	defer clientlimit.EndCall(client)
	if err == nil {
		client.CountUnsent(metered)
		err = s.budget.ClientError(handle(srv, stream))
	}
	s.ended(&rpcinfo.Call{Ctx: stream.Context(), Method: info.FullMethod, Took: time.Since(began), Err: err}, counted)
	return err
}

// ended is called at the end of each call, by the call's own goroutine, before the client has the answer.
func (s *interceptor) ended(c *rpcinfo.Call, counted *metrics.MethodMetrics) {
	s.metrics.Calls.CallEnded(c, counted)
	s.requests.Count(c)
	s.config.audit.CallEnded(c)
	if s.slow.IsSlow(c) {
		s.slow.Record(c, s.waitedFor(c))
	}
}

// unimplemented answers calls of methods that no service has.
func unimplemented(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	return status.Errorf(codes.Unimplemented, "balsa: %s is not implemented in this version of Balsa",
		strings.TrimPrefix(method, "/"))
}
