// Package corruption compares the members' data, and raises the CORRUPT alarm if it differs.
package corruption

import (
	"context"
	"log/slog"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/semaphore"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/config/settings"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/raftnode"
	"github.com/balsa-raft/balsa/internal/server/member/view"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Node is what the package needs of the Raft node.
type Node interface {
	Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error)
	CheckCaughtUp() error
	Status() node.Status
}

// Store is what the package needs of the local store.
type Store interface {
	Members() []kv.MemberAttributes
	HashKV(revision int64) (kv.HashKVResponse, error)
	Revision() (current, compacted int64)
}

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	*settings.Settings
	ID     uint64
	Logger *slog.Logger

	Node   Node
	Store  Store
	View   *view.View
	Peers  raftnode.Peers
	Hashes semaphore.Semaphore
	Alarms *alarms.Setter
}

// Checker runs the initial and the periodic checks. It is safe for concurrent use.
type Checker struct{ Config }

// New returns a Checker.
func New(c Config) *Checker { return &Checker{Config: c} }

// Start starts the periodic checks, which run until ctx ends.
func (s *Checker) Start(ctx context.Context, start func(func())) {
	start(func() { s.watchCorruption(ctx) })
	start(func() { s.watchDivergence(ctx) })
}
