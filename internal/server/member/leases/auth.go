package leases

import (
	"context"

	"google.golang.org/grpc/metadata"
)

// A lagging member believes for a moment that authentication is still off, and would let any client renew leases. The
// active lessor knows better, because it confirms nothing until it has applied that change. So a member that forwards
// renewals reports whether it believes that authentication is off. If it is on, the member retries until it knows.

// authOffKey is in the metadata of such a stream.
const authOffKey = "balsa-authentication-off"

func withAuthOff(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, authOffKey, "1")
}

func HasAuthOff(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, authOffKey)) > 0
}
