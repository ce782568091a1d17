package admit

import (
	"context"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
)

// A call over HTTP has two memory accounts: one for the JSON gateway's gRPC call, and one for what the gateway holds.

const (
	// CopiesOverHTTP is the memory cost of an HTTP response as a multiple of its size: bytes, messages and JSON.
	CopiesOverHTTP = 8
	// HTTPFreeBytes of a response are covered by the fixed cost of a call in the gateway.
	HTTPFreeBytes = 16 << 10
)

// AwaitHeadroom waits until the budget has bytes free for a later step of the call, which uses the other account.
// Otherwise calls could fill the budget with their first steps, and deadlock waiting for their second.
func AwaitHeadroom(ctx context.Context, bytes int64) error {
	if bytes <= HTTPFreeBytes {
		return nil
	}
	account := budget.Of(ctx)
	err := account.Await(ctx, bytes)
	if err == nil {
		account.Give(bytes)
	}
	return err
}

// encodedCopies is how many times the encoded response to a call is in memory.
func encodedCopies(ctx context.Context) int64 {
	if rpcinfo.OverHTTP(ctx) {
		return CopiesOverHTTP
	}
	return 1
}
