// Package leases renews and expires leases: with the lessor of this member, or by forwarding to the leader (ADR 10).
package leases

import (
	"context"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Node is what the package needs of the Raft node.
type Node interface {
	Propose(ctx context.Context, command kv.Command) (node.Result[kv.Response], error)
	Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error)
	Status() node.Status
}

// Store is what the package needs of the local store.
type Store interface {
	renewal.AppliedStore
	LeaseKeysContext(ctx context.Context, id int64) ([][]byte, error)
}

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	*settings.Settings
	ID           uint64
	LeaseBacklog *renewal.Backlog

	Node    Node
	Store   Store
	View    *part.View
	Metrics *metrics.Metrics
	Peers   part.Peers
}

// Manager owns the lessor and the forwarder. It is safe for concurrent use.
type Manager struct {
	Config

	lessor    *lessor
	forwarder *forwarder
}

// New returns a Manager. start runs a goroutine that the caller waits for at shutdown.
func New(c Config, start func(func())) *Manager {
	s := &Manager{Config: c}
	s.lessor, s.forwarder = newLessor(s, start), newForwarder(s, start)
	return s
}

// Start starts the lessor and the forwarder, which run until ctx ends.
func (s *Manager) Start(ctx context.Context, start func(func())) {
	start(func() { s.lessor.run(ctx) })
	start(func() { s.forwarder.run(ctx) })
	start(func() { s.stayConnected(ctx) })
}
