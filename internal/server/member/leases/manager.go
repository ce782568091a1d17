// Package leases renews and expires leases: with the lessor of this member, or by forwarding to the leader (ADR 10).
package leases

import (
	"context"

	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// Manager owns the lessor and the forwarder. It is safe for concurrent use.
type Manager struct {
	*part.Base
	LeaseBacklog *renewal.Backlog // may be nil

	lessor    *lessor
	forwarder *forwarder
}

// New returns a Manager. start runs a goroutine that the caller waits for at shutdown.
func New(b *part.Base, backlog *renewal.Backlog, start func(func())) *Manager {
	s := &Manager{Base: b, LeaseBacklog: backlog}
	s.lessor, s.forwarder = newLessor(s, start), newForwarder(s, start)
	return s
}

// Start starts the lessor and the forwarder, which run until ctx ends.
func (s *Manager) Start(ctx context.Context, start func(func())) {
	start(func() { s.lessor.run(ctx) })
	start(func() { s.forwarder.run(ctx) })
	start(func() { s.stayConnected(ctx) })
}
