package capability

import (
	"context"
	"net"
)

// InProcessDialer opens an in-memory connection that speaks plaintext gRPC to a member, for grpc.WithContextDialer. It
// ignores the address, and fails once the member is closed. *server.Server offers it through package private.
type InProcessDialer func(ctx context.Context, address string) (net.Conn, error)
