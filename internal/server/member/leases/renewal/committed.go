package renewal

import (
	"time"

	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// AppliedStore is what Committed reads of a *kv.Store. None of it waits for the disk.
type AppliedStore interface {
	Store
	LeasesAfter(grant uint64, n int) []kv.Lease
	CountLeases() int64
	Auth() *auth.State
	Refuses(c kv.Command) error
}

// Committed derives the lease state at the commit index from a store and its Backlog. As a lease.Store, it has the
// committed lessor and the applied leases.
//
// Its methods read the backlog before the store. In the other order they would miss a command that is applied in
// between. In this order they may see it twice, which has the same result.
type Committed struct {
	AppliedStore
	Backlog *Backlog
}

// Keeper returns the newest lessor that is known to be committed. It never goes back to an earlier one.
func (c Committed) Keeper() kv.Keeper {
	//mutant:later lessor-read-before-the-backlog
	changes := c.Backlog.lessorChanges()
	keeper := c.AppliedStore.Keeper()
	for _, r := range changes {
		//mutant:true 1 rejected-lessor-counts
		if r.After == keeper.Token && r.Check() == nil {
			keeper = kv.Keeper{Member: r.Member, Token: r.Token}
		}
	}
	return keeper
}

// HasUnappliedGrant reports whether there may be a lease that the store lacks.
func (c Committed) HasUnappliedGrant() bool {
	c.Backlog.mu.Lock()
	defer c.Backlog.mu.Unlock()
	for _, last := range c.Backlog.leases {
		if last.grant != nil {
			return true
		}
	}
	return false
}

// TTL returns the granted TTL of a lease, 0 if there is no such lease, or TTLNotYet if that is not known yet.
func (c Committed) TTL(id int64) int64 {
	unapplied, known := c.Backlog.grantOf(id)
	if !known {
		return TTLNotYet
	}
	//mutant:earlier 2 lease-read-before-the-backlog
	applied, exists := c.Lease(id)
	if exists || unapplied == nil {
		return applied.TTL
	}
	// The backlog is checked again, because the store may have applied later commands meanwhile.
	//mutant:true 1 rejected-grant-counts
	//mutant:true 2 grant-ignores-unapplied-alarms
	if c.accepts(unapplied) && c.Backlog.isOnlyChange(unapplied) {
		return unapplied.grant.TTL
	}
	return TTLNotYet
}

// accepts reports whether the store would accept the grant of an unused ID.
func (c Committed) accepts(grant *command) bool {
	command := kv.Command{LeaseGrant: grant.grant, Caller: grant.caller}
	return grant.grant.Check() == nil && c.Refuses(command) == nil && kv.Permits(c.Auth(), &command) == nil
}

// Confirms is Result.IsConfirmedBy for a read whose index need not be applied. The backlog must cover that index.
func (c Committed) Confirms(r Result, id int64) bool {
	//mutant:true 2 unapplied-lessor-change-ignored
	//mutant:true 3 unapplied-lease-change-ignored
	//mutant:replace c.Keeper() c.AppliedStore.Keeper() renewal-confirmed-by-the-applied-lessor
	return r.TTL != TTLNotYet && c.Keeper().Token == r.Token && c.TTL(id) == r.TTL
}

// NotFound returns the result for a lease that a lessor has not found in the store, whose grant may be unapplied. token
// is Result.Token, and own is the last token that this lessor has proposed, or 0.
func (c Committed) NotFound(id int64, token, own uint64) Result {
	// Only this lessor is sure to start the lease's TTL in the future. If both tokens are 0, there is no lessor yet.
	//mutant:false unapplied-grant-renewed-for-another-lessor
	if token != own {
		return Result{Token: token}
	}
	ttl := max(0, c.TTL(id))
	return Result{Token: token, TTL: ttl, Left: time.Duration(ttl) * time.Second}
}
