package capability

import (
	"context"
	"net"
)

// Server is what *server.Server offers through package private.
type Server struct {
	Dial InProcessDialer
	// AwaitSafeStop waits while the quorum depends on the member. The caller must then close it.
	AwaitSafeStop func(context.Context)
}

// InProcessDialer opens an in-memory connection that speaks plaintext gRPC to a member, for grpc.WithContextDialer. It
// ignores the address, and fails once the member is closed.
type InProcessDialer func(ctx context.Context, address string) (net.Conn, error)
