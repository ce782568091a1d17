package server

import (
	"context"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/grpcmem"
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
	options := append(s.budget.meter.Options(),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: c.KeepAliveMinTime}),
		grpc.UnknownServiceHandler(unimplemented),
		grpc.StreamInterceptor(s.answerStream), grpc.InTapHandle(s.tapped),
		grpc.ConnectionTimeout(sniffTimeout), grpc.Creds(newSeenCertificates(&s.budget.meter)),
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
	s.metrics.calls.serve(g)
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

// call is a client's call that has ended, as the metrics and the log of slow requests want it.
type call struct {
	ctx               context.Context
	method            string // in full, as in "/etcdserverpb.KV/Put"
	request, response any    // nil for calls that last
	took              time.Duration
	err               error
}

// callContext is the context of a call that answers once. It belongs to the goroutine of the call.
type callContext struct {
	context.Context
	began    time.Time
	term     uint64        // the term that this member knew when the call began
	identity *identity     // nil while authentication is off
	agreed   time.Duration // how long a read waited until this member was fresh enough; 0 for writes
	// encoded is a large answer to a range. It takes the place of the handler's response.
	encoded  *encodedRange
	memory   *grpcmem.Call
	rejected error // why the request was not decoded
	audit    auditNote
}

// Value implements context.Context. It has the identity for userOf.
func (c *callContext) Value(key any) any {
	if key == (identityKey{}) && c.identity != nil {
		return c.identity
	}
	if key == (auditNoteKey{}) {
		return &c.audit
	}
	return c.Context.Value(key)
}

// answerCall runs around the handler of every method that answers once.
func (s *interceptor) answerCall(
	ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler,
) (any, error) {
	defer clientConnOf(ctx).use().unuse()
	of := ctx.(*callContext)
	ctx, of.began, of.term = of.Context, time.Now(), s.view.term.Load()
	counted, err := s.metrics.calls.begun(info.FullMethod), of.rejected
	var response any
	if err == nil {
		err = s.mayAnswer(of, counted.method, request)
	}
	rights := s.store.Auth()
	if err == nil {
		of.identity, err = s.mayCall(ctx, counted.method, request, nil)
	}
	client, err := s.beginCall(of, info.FullMethod, request, err)
	defer endCall(client)
	if err == nil {
		client.countUnsent(of.memory)
		response, err = handle(of, request)
		err = s.budget.explain(err)
	}
	if err == nil {
		if err = s.stillMay(ctx, counted.method, request, rights, nil); err != nil {
			of.encoded.free()
			response, of.encoded = nil, nil
		}
	}
	if of.encoded != nil {
		response = of.encoded
	}
	var encoded *grpcmem.Encoded
	if err == nil {
		encoded, err = s.encodeResponse(of, counted.method, request, response)
	}
	s.ended(&call{of, info.FullMethod, request, response, time.Since(of.began), err}, counted)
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
	defer clientConnOf(stream.Context()).use().unuse()
	stream = &meteredStream{stream, s, metered}
	counted, began := s.metrics.calls.begun(info.FullMethod), time.Now()
	var err error
	if counted != nil {
		stream = s.metrics.calls.countStream(stream, counted)
		stream = s.newUserStream(stream, counted.method)
		err = s.mayAnswer(stream.Context(), counted.method, nil)
	}
	stream = s.config.audit.follow(stream, info.FullMethod)
	client, err := s.beginCall(stream.Context(), info.FullMethod, nil, err)
	defer endCall(client)
	if err == nil {
		client.countUnsent(metered)
		err = s.budget.explain(handle(srv, stream))
	}
	s.ended(&call{ctx: stream.Context(), method: info.FullMethod, took: time.Since(began), err: err}, counted)
	return err
}

// ended is called at the end of each call, by the call's own goroutine, before the client has the answer.
func (s *interceptor) ended(c *call, counted *methodMetrics) {
	s.metrics.calls.ended(c, counted)
	s.requests.count(c)
	s.config.audit.ended(c)
	if s.slow.is(c) {
		s.slow.note(c, s.waitedFor(c))
	}
}

// ownMethod describes a method of a service for which there is no generated description.
func ownMethod[Request, Response any](
	service, name string, handle func(context.Context, *Request) (*Response, error),
) grpc.MethodDesc {
	call := func(ctx context.Context, r any) (any, error) { return handle(ctx, r.(*Request)) }
	answer := func(
		srv any, ctx context.Context, decode func(any) error, interceptor grpc.UnaryServerInterceptor,
	) (any, error) {
		r := new(Request)
		if err := decode(r); err != nil {
			return nil, err
		}
		if interceptor == nil {
			return call(ctx, r)
		}
		return interceptor(ctx, r, &grpc.UnaryServerInfo{Server: srv, FullMethod: "/" + service + "/" + name}, call)
	}
	return grpc.MethodDesc{MethodName: name, Handler: answer}
}

// unimplemented answers calls of methods that no service has.
func unimplemented(_ any, stream grpc.ServerStream) error {
	method, _ := grpc.MethodFromServerStream(stream)
	return status.Errorf(codes.Unimplemented, "balsa: %s is not implemented in this version of Balsa",
		strings.TrimPrefix(method, "/"))
}
