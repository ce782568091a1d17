package etcdapi

import (
	"context"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// UnaryMethod returns the descriptor of a unary method that has no generated one.
func UnaryMethod[Request, Response any](
	service, name string, handle func(context.Context, *Request) (*Response, error),
) grpc.MethodDesc {
	call := func(ctx context.Context, r any) (any, error) { return handle(ctx, r.(*Request)) }
	handler := func(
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
	return grpc.MethodDesc{MethodName: name, Handler: handler}
}

// JSONMethod describes a method whose request and response are JSON documents: see package grpcjson.
func JSONMethod[Request, Response any](
	service, name string, handle func(context.Context, *Request) (*Response, error),
) grpc.MethodDesc {
	return UnaryMethod(service, name, func(ctx context.Context, in *grpcjson.Request) (*grpcjson.Response, error) {
		request := new(Request)
		if err := grpcjson.Decode(in, request); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "balsa: invalid request: %v", err)
		}
		response, err := handle(ctx, request)
		if err != nil {
			return nil, err
		}
		return grpcjson.Encode(response)
	})
}
