package server

import (
	"context"

	"github.com/balsa-raft/balsa/internal/grpcmem"
	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/gateway"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	"github.com/balsa-raft/balsa/server/internal/ranges"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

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
		r.member.budget.Meter.ClientStreams["/"+service.ServiceName+"/"+m.StreamName] = m.ClientStreams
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
			if etcdapi.IsShortOfMemory(err) {
				// answerCall counts and audits it
				of.rejected, err = s.budget.ClientErrorAs(membudget.RejectedRequest, err), nil
			}
			return s.budget.ClientError(err)
		}, intercept)
		if err != nil {
			return err
		}
		return of.memory.Send(stream, response.(*grpcmem.Encoded))
	}
}

// encodeResponse charges and encodes the response to a unary call, or returns the client's error.
func (s *interceptor) encodeResponse(
	of *callContext, m *rpcinfo.Method, request, response any,
) (*grpcmem.Encoded, error) {
	encoded, err := s.encodeMessage(of, of.memory, response)
	if etcdapi.IsShortOfMemory(err) && !m.IsReadOnly(request) {
		return nil, s.responseDropped(of, err)
	}
	return encoded, s.budget.ClientError(err)
}

func (s *interceptor) encodeMessage(ctx context.Context, call *grpcmem.Call, response any) (*grpcmem.Encoded, error) {
	if r, ok := response.(*ranges.Response); ok {
		data, err := r.Marshal()
		if err != nil {
			return nil, err
		}
		return call.Adopt(data, r.Charged)
	}
	m := response.(proto.Message)
	if rpcinfo.OverHTTP(ctx) {
		if err := gateway.AwaitHeadroom(ctx, gateway.CopiesOverHTTP*int64(proto.Size(m))); err != nil {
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
	return s.member.budget.ClientErrorAs(membudget.RejectedRequest, s.memory.Receive(s.ServerStream, m.(proto.Message)))
}

// SendMsg implements grpc.ServerStream.
func (s *meteredStream) SendMsg(m any) error {
	var encoded *grpcmem.Encoded
	err := membudget.AwaitResponse(s.Context(), true, func() (err error) {
		encoded, err = s.member.encodeMessage(s.Context(), s.memory, m)
		return err
	})
	if memory.Temporary(err) { // after Unavailable, etcd's clients resume their watches where they were
		return status.Error(codes.Unavailable, status.Convert(s.member.budget.ClientError(err)).Message())
	}
	if err != nil {
		return s.member.budget.ClientError(err)
	}
	return s.memory.Send(s.ServerStream, encoded)
}
