// Package renewal confirms lease renewals. The lessor renews a lease at once, and any member can then confirm the
// result with a linearizable read. With a Backlog, that read need not wait for the applier. ADR 10 has the safety
// argument.
package renewal

import (
	"time"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Store is a member's applied lease state.
type Store interface {
	Lease(id int64) (kv.Lease, bool)
	Keeper() kv.Keeper
	IsEnding(id int64) bool
}

// TTLNotYet is the TTL of a renewal that must be retried.
const TTLNotYet = -1

// Result is a lessor's response to a renewal, or to a query of the remaining TTL. A deposed lessor responds too, so no
// client may see a Result before it is confirmed. Its fields, in this order, are the format between members.
type Result struct {
	Token uint64        // the committed fencing token, which the lessor read before the renewal
	TTL   int64         // the granted TTL in seconds; 0 if there is no such lease to renew; or TTLNotYet
	Left  time.Duration // the remaining TTL
}

// IsConfirmedBy reports whether the result for a lease may be sent to the client. The store's member must have
// completed a linearizable read that started after the client sent the request.
func (r Result) IsConfirmedBy(store Store, id int64) bool {
	// The token is read first, or the lease could predate a revocation by the previous lessor.
	//mutant:later lease-read-before-the-token
	token := store.Keeper().Token
	granted, _ := store.Lease(id)
	// A holder learns at once that a lease cannot be renewed, although its keys stay until it expires.
	if r.TTL == 0 && store.IsEnding(id) {
		return token == r.Token
	}
	//mutant:true 1 revoked-lease-renewed
	//mutant:true 2 lease-renewed-by-a-deposed-lessor
	return granted.TTL == r.TTL && token == r.Token
}
