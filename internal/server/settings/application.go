package settings

import (
	"context"
	"net/http"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

// Application has the gRPC services and HTTP handlers that a program serves on the client ports of the member that it
// embeds. The zero value has none.
type Application struct {
	Register func(*grpc.Server)
	Handlers map[string]http.Handler
	// Ready is closed when the member is ready for the first time.
	Ready <-chan struct{}
	// Stopped is closed when this run of the member has closed its connections. The server sets it.
	Stopped <-chan struct{}
}

// AwaitReady holds a request, as etcd does. Otherwise a handler could run before its program has the server.
func (s Application) AwaitReady(ctx context.Context) error {
	select {
	case <-s.Ready: // first, so that a ready member also passes on a request that is canceled
		return nil
	default:
	}
	select {
	case <-s.Ready:
		return nil
	case <-s.Stopped:
		return rpctypes.ErrGRPCStopped
	case <-ctx.Done():
		return ctx.Err()
	}
}
