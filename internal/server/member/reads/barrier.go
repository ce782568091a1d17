// Package reads makes a read wait until the local store is as new as its consistency requires (Barrier), and records
// when this member had which revision (Sampler).
package reads

import (
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/server/member/newhistory"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// Barrier knows what the clients of this member may have seen. It is safe for concurrent use.
type Barrier struct {
	*part.Base
	NewHistory   *newhistory.Starter
	LeaseBacklog *renewal.Backlog // may be nil
	// HasServedState means that the store has all that this member had served before its start.
	HasServedState bool

	relayed *relayed
}

// New returns a Barrier.
func New(b *part.Base, history *newhistory.Starter, backlog *renewal.Backlog, hasServedState bool) *Barrier {
	return &Barrier{
		Base: b, NewHistory: history, LeaseBacklog: backlog, HasServedState: hasServedState,
		relayed: &relayed{uncovered: make(chan struct{}, 1)},
	}
}
