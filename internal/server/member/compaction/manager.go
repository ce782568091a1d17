// Package compaction compacts old revisions automatically, and frees their space.
package compaction

import (
	"context"

	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// Manager runs the compactor, and trims the store. It is safe for concurrent use.
type Manager struct {
	*part.Base

	stopped chan struct{} // closed at shutdown
}

// New returns a Manager.
func New(b *part.Base) *Manager { return &Manager{Base: b, stopped: make(chan struct{})} }

// Start starts the loops, which run until ctx ends.
func (s *Manager) Start(ctx context.Context, start func(func()), ready <-chan struct{}) {
	start(func() {
		// A store that is behind the log lacks the revisions whose ages are stored, and no leader is known yet.
		select {
		case <-ready:
			s.autoCompact(ctx)
		case <-ctx.Done():
		}
	})
	start(func() {
		defer close(s.stopped)
		// A store that is behind the log keeps all its files until it is written to, and a trim writes.
		select {
		case <-ready:
			s.trimStore(ctx)
		case <-ctx.Done():
		}
	})
}
