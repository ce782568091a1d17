// Package compaction compacts old revisions automatically, and frees their space.
package compaction

import (
	"context"
	"log/slog"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// Node is what the package needs of the Raft node.
type Node interface {
	Propose(ctx context.Context, command kv.Command) (node.Result[kv.Response], error)
}

// Store is what the package needs of the local store.
type Store interface {
	Trim() bool
	TrimTo(revision int64) (done bool)
	Revision() (current, compacted int64)
}

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	*settings.Settings
	Logger    *slog.Logger
	FS        vfs.FS // contains MemberDir
	MemberDir string

	Node  Node
	Store Store
	View  *part.View
}

// Manager runs the compactor, and trims the store. It is safe for concurrent use.
type Manager struct {
	Config

	stopped chan struct{} // closed at shutdown
}

// New returns a Manager.
func New(c Config) *Manager { return &Manager{Config: c, stopped: make(chan struct{})} }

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
