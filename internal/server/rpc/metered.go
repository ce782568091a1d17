package rpc

import (
	"context"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/ranges"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/rpc/watchcall"
)

// This file passes every request and response through package grpcmem, which charges their memory.

// meteredRegistrar registers each unary method as a stream with one message in each direction, which is identical on
// the wire. The handler then controls when grpc-go reads the request, and is still running when it sends the response.
type meteredRegistrar struct {
	server      *grpc.Server
	interceptor *Interceptor
}

// RegisterService implements grpc.ServiceRegistrar.
func (r meteredRegistrar) RegisterService(service *grpc.ServiceDesc, implementation any) {
	d := *service
	d.Methods, d.Streams = nil, append([]grpc.StreamDesc(nil), d.Streams...)
	for _, m := range service.Streams {
		r.interceptor.budget.Meter.ClientStreams["/"+service.ServiceName+"/"+m.StreamName] = m.ClientStreams
	}
	for _, m := range service.Methods {
		handler := r.interceptor.unary(m.Handler)
		d.Streams = append(d.Streams, grpc.StreamDesc{StreamName: m.MethodName, Handler: handler})
	}
	r.server.RegisterService(&d, implementation)
}

func (s *Interceptor) unary(handle grpc.MethodHandler) grpc.StreamHandler {
	intercept := s.interceptUnary
	return func(service any, stream grpc.ServerStream) error {
		call := &unaryCall{unaryRequest: unaryRequest{interceptor: s, stream: stream}}
		call.Context, call.Memory = stream.Context(), grpcmem.Of(stream.Context())
		if !call.Memory.Enter(stream) {
			return rpctypes.ErrGRPCCanceled
		}
		defer call.Memory.Leave()
		defer func() { call.Encoded.Free() }()
		response, err := handle(service, call, func(request any) error {
			err := call.Memory.Receive(stream, request.(proto.Message))
			isLate := call.Memory.HasMissedTurn()
			if isLate { // or nothing would tell the operator why writes time out
				s.budget.CountRejection(admit.RejectedWrite, fair.Proposals, budget.Of(call).Client())
			}
			isStopped := err == rpctypes.ErrGRPCTimeout // see budget.Budget.RejectBacklog
			if etcdapi.IsShortOfMemory(err) || isLate || isStopped {
				// interceptUnary counts and audits it
				call.Rejected, err = s.budget.ClientErrorAs(admit.RejectedRequest, err), nil
			}
			return s.budget.ClientError(err)
		}, intercept)
		if err != nil {
			return err
		}
		return call.Memory.Send(stream, response.(*grpcmem.Encoded))
	}
}

// encodeResponse charges and encodes the response to a unary call, or returns the client's error.
func (s *Interceptor) encodeResponse(
	call *callctx.Unary, m *rpcinfo.Method, request, response any,
) (*grpcmem.Encoded, error) {
	encoded, err := s.encodeMessage(call, call.Memory, response)
	if etcdapi.IsShortOfMemory(err) && !m.IsReadOnly(request) {
		return nil, s.responses.Dropped(call, err)
	}
	return encoded, s.budget.ClientError(err)
}

func (s *Interceptor) encodeMessage(ctx context.Context, call *grpcmem.Call, response any) (*grpcmem.Encoded, error) {
	if s.isProxy {
		setOriginID(ctx, response)
	}
	if r, ok := response.(*grpcmem.Raw); ok {
		return adoptRaw(ctx, call, r)
	}
	if r, ok := response.(*ranges.Response); ok {
		return r.Encode(call)
	}
	var more grpcmem.Fields
	var moreBytes int
	if e, ok := response.(*watchcall.EventResponse); ok {
		response, more, moreBytes = &e.Response, e, e.Size()
	}
	m := response.(proto.Message)
	if rpcinfo.OverHTTP(ctx) {
		if err := admit.AwaitHeadroom(ctx, admit.CopiesOverHTTP*int64(proto.Size(m)+moreBytes)); err != nil {
			return nil, err
		}
	}
	return call.Encode(m, more)
}

func adoptRaw(ctx context.Context, call *grpcmem.Call, r *grpcmem.Raw) (*grpcmem.Encoded, error) {
	if rpcinfo.OverHTTP(ctx) {
		if err := admit.AwaitHeadroom(ctx, admit.CopiesOverHTTP*int64(r.Len())); err != nil {
			return nil, err
		}
	}
	return call.AdoptRaw(r)
}

// meteredStream is the innermost wrapper of a streaming call.
type meteredStream struct {
	grpc.ServerStream
	interceptor *Interceptor
	memory      *grpcmem.Call
}

// RecvMsg implements grpc.ServerStream.
func (s *meteredStream) RecvMsg(m any) error {
	err := s.memory.Receive(s.ServerStream, m.(proto.Message))
	return s.interceptor.budget.ClientErrorAs(admit.RejectedRequest, err)
}

// SendMsg implements grpc.ServerStream.
func (s *meteredStream) SendMsg(m any) error {
	var encoded *grpcmem.Encoded
	err := admit.AwaitResponse(s.Context(), true, func() (err error) {
		encoded, err = s.interceptor.encodeMessage(s.Context(), s.memory, m)
		return err
	})
	if budget.Temporary(err) { // after Unavailable, etcd's clients resume their watches where they were
		return status.Error(codes.Unavailable, status.Convert(s.interceptor.budget.ClientError(err)).Message())
	}
	if err != nil {
		return s.interceptor.budget.ClientError(err)
	}
	return s.memory.Send(s.ServerStream, encoded)
}
