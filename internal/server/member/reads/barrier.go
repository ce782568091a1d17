// Package reads makes a read wait until the local store is as new as its consistency requires (Barrier), and records
// when this member had which revision (Sampler).
package reads

import (
	"context"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/server/member/newhistory"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// Node is what the package needs of the Raft node.
type Node interface {
	Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error)
	CheckCaughtUp() error
}

// Store is what the package needs of the local store.
type Store interface {
	Revision() (current, compacted int64)
}

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	*settings.Settings
	LeaseBacklog   *renewal.Backlog
	HasServedState bool

	Node    Node
	Store   Store
	View    *part.View
	Metrics *metrics.Metrics
	History *newhistory.Starter
}

// Barrier knows what the clients of this member may have seen. It is safe for concurrent use.
type Barrier struct {
	Config

	relayed *relayed
}

// New returns a Barrier.
func New(c Config) *Barrier {
	return &Barrier{Config: c, relayed: &relayed{uncovered: make(chan struct{}, 1)}}
}
