package etcdapi

import (
	"context"

	"google.golang.org/grpc"
)

// UnaryMethod describes a method of a service for which there is no generated description.
func UnaryMethod[Request, Response any](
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
