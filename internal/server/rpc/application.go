package rpc

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// CheckApplication returns an error if the application registers one of Balsa's services. grpc-go would exit.
func CheckApplication(app settings.Application) error {
	if app.Register == nil {
		return nil
	}
	trial := grpc.NewServer()
	defer trial.Stop()
	app.Register(trial)
	registered := trial.GetServiceInfo()
	for _, method := range slices.Sorted(maps.Keys(rpcinfo.Methods)) {
		service, _, _ := strings.Cut(method[1:], "/")
		if _, conflicts := registered[service]; conflicts {
			return fmt.Errorf("Config.ServiceRegister registers %s, which Balsa serves itself: remove it, or serve it "+
				"on another port", service)
		}
	}
	return nil
}

// applicationCalls serves the application's gRPC methods. Of the member's limits, only those of connections apply.
type applicationCalls struct {
	services settings.Application
	methods  map[string]bool // by full name; constant once the server runs
}

// options are for a server whose own unary methods are registered as streams, and so bypass the unary interceptor.
func (a *applicationCalls) options() []grpc.ServerOption {
	if a.services.Register == nil {
		return nil
	}
	return []grpc.ServerOption{grpcmem.AllowUnmetered(), grpc.UnaryInterceptor(a.interceptUnary)}
}

func (a *applicationCalls) register(g *grpc.Server) {
	if a.services.Register == nil {
		return
	}
	a.services.Register(g)
	a.methods = map[string]bool{}
	for service, info := range g.GetServiceInfo() {
		for _, m := range info.Methods {
			if name := "/" + service + "/" + m.Name; rpcinfo.Methods[name] == nil {
				a.methods[name] = true
			}
		}
	}
}

func (a *applicationCalls) interceptUnary(
	ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler,
) (any, error) {
	var response any
	err := a.serve(ctx, func(ctx context.Context) (err error) {
		response, err = handle(ctx, request)
		return err
	})
	if err != nil {
		return nil, err // the handler may still be running
	}
	return response, nil
}

func (a *applicationCalls) interceptStream(srv any, stream grpc.ServerStream, handle grpc.StreamHandler) error {
	return a.serve(stream.Context(), func(ctx context.Context) error {
		return handle(srv, applicationStream{stream, ctx})
	})
}

// serve runs a handler in its own goroutine, and abandons it when the member stops. A handler that waits for the
// member, or that closes it, would otherwise block its restart forever.
func (a *applicationCalls) serve(ctx context.Context, handle func(context.Context) error) error {
	conn := listener.ConnOf(ctx)
	if err := conn.Rejection(); err != nil {
		return err
	}
	defer conn.Use().Unuse()
	if err := a.services.AwaitReady(ctx); err != nil {
		return err
	}
	result := make(chan error, 1)
	go func() { result <- handle(withSocketAddrs(ctx)) }()
	select {
	case err := <-result:
		return err
	case <-a.services.Stopped:
		return rpctypes.ErrGRPCStopped
	}
}

// withSocketAddrs unwraps the addresses of a call, because handlers assert that they are a *net.TCPAddr.
func withSocketAddrs(ctx context.Context) context.Context {
	p, _ := peer.FromContext(ctx)
	return peer.NewContext(ctx, &peer.Peer{
		Addr: listener.SocketAddr(p.Addr), LocalAddr: grpcmem.ConnOf(ctx).SocketAddr(), AuthInfo: p.AuthInfo,
	})
}

type applicationStream struct {
	grpc.ServerStream
	ctx context.Context
}

func (s applicationStream) Context() context.Context { return s.ctx }
