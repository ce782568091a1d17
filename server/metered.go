package server

import (
	"context"

	"github.com/balsa-raft/balsa/internal/grpcmem"
	"github.com/balsa-raft/balsa/internal/memory"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

// This file makes every request and response of every method pass through package grpcmem.

// classes has the methods that are not grpcmem.Short.
var classes = map[string]grpcmem.Class{
	pb.Watch_Watch_FullMethodName:     grpcmem.Long,
	"/v3lockpb.Lock/Lock":             grpcmem.Long,
	"/v3electionpb.Election/Campaign": grpcmem.Long,
	"/v3electionpb.Election/Observe":  grpcmem.Long,
	"/grpc.health.v1.Health/Watch":    grpcmem.Long,

	pb.Lease_LeaseKeepAlive_FullMethodName: grpcmem.Vital,
	"/grpc.health.v1.Health/Check":         grpcmem.Vital,
}

// meteredRegistrar registers each unary method as a stream with one message in each direction, which is the same on
// the wire. So the handler decides when grpc-go reads the request, and still runs when it sends the response.
type meteredRegistrar struct {
	server *grpc.Server
	member *interceptor
}

// RegisterService implements grpc.ServiceRegistrar.
func (r meteredRegistrar) RegisterService(service *grpc.ServiceDesc, implementation any) {
	d := *service
	d.Methods, d.Streams = nil, append([]grpc.StreamDesc(nil), d.Streams...)
	for _, m := range service.Streams {
		r.member.budget.meter.ClientStreams["/"+service.ServiceName+"/"+m.StreamName] = m.ClientStreams
	}
	for _, m := range service.Methods {
		d.Streams = append(d.Streams, grpc.StreamDesc{StreamName: m.MethodName, Handler: r.member.unary(m.Handler)})
	}
	r.server.RegisterService(&d, implementation)
}

func (s *interceptor) unary(handle grpc.MethodHandler) grpc.StreamHandler {
	intercept := s.answerCall
	return func(service any, stream grpc.ServerStream) error {
		of := &callContext{Context: stream.Context(), memory: grpcmem.Of(stream.Context())}
		if !of.memory.Enter(stream) {
			return rpctypes.ErrGRPCCanceled
		}
		defer of.memory.Leave()
		response, err := handle(service, of, func(request any) error {
			err := of.memory.Receive(stream, request.(proto.Message))
			if shortOfMemory(err) {
				of.rejected, err = s.budget.explainAs(refusedRequest, err), nil // answerCall counts and audits it
			}
			return s.budget.explain(err)
		}, intercept)
		if err != nil {
			return err
		}
		return of.memory.Send(stream, response.(*grpcmem.Encoded))
	}
}

// encodeResponse charges and encodes the response to a unary call, or returns the client's error.
func (s *interceptor) encodeResponse(of *callContext, m *method, request, response any) (*grpcmem.Encoded, error) {
	encoded, err := s.encodeMessage(of, of.memory, response)
	if shortOfMemory(err) && !m.onlyReads(request) {
		return nil, s.responseDropped(of, err)
	}
	return encoded, s.budget.explain(err)
}

func (m *method) onlyReads(request any) bool {
	r, isTxn := request.(*pb.TxnRequest)
	return m.effect == reads || isTxn && onlyReads(r)
}

func (s *interceptor) encodeMessage(ctx context.Context, call *grpcmem.Call, response any) (*grpcmem.Encoded, error) {
	if r, ok := response.(*encodedRange); ok {
		data, err := r.marshal()
		if err != nil {
			return nil, err
		}
		return call.Adopt(data, r.charged)
	}
	m := response.(proto.Message)
	if overHTTP(ctx) {
		if err := awaitHeadroom(ctx, copiesOverHTTP*int64(proto.Size(m))); err != nil {
			return nil, err
		}
	}
	return call.Encode(m)
}

// meteredStream is the innermost wrapper of a streaming call.
type meteredStream struct {
	grpc.ServerStream
	member *interceptor
	memory *grpcmem.Call
}

// RecvMsg implements grpc.ServerStream.
func (s *meteredStream) RecvMsg(m any) error {
	return s.member.budget.explainAs(refusedRequest, s.memory.Receive(s.ServerStream, m.(proto.Message)))
}

// SendMsg implements grpc.ServerStream.
func (s *meteredStream) SendMsg(m any) error {
	var encoded *grpcmem.Encoded
	err := awaitResponse(s.Context(), true, func() (err error) {
		encoded, err = s.member.encodeMessage(s.Context(), s.memory, m)
		return err
	})
	if memory.Temporary(err) { // after Unavailable, etcd's clients resume their watches where they were
		return status.Error(codes.Unavailable, status.Convert(s.member.budget.explain(err)).Message())
	}
	if err != nil {
		return s.member.budget.explain(err)
	}
	return s.memory.Send(s.ServerStream, encoded)
}

// streamWait is how long a stream waits for the memory of a response. Stalled clients are evicted well before that.
const streamWait = 5 * stalledAfter

// awaitResponse calls charge, which waits for memory.Wait. For a stream it repeats that until streamWait has passed.
func awaitResponse(ctx context.Context, stream bool, charge func() error) error {
	err := charge()
	for waited := memory.Wait; stream && waited < streamWait && memory.Temporary(err); waited += memory.Wait {
		if ctx.Err() != nil {
			return memory.ErrClosed
		}
		err = charge()
	}
	return err
}
