package alarms

import (
	"context"
	"log/slog"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/semaphore"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// corruptionNode is what the package needs of the Raft node.
type corruptionNode interface {
	Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error)
	CheckCaughtUp() error
	Status() node.Status
}

// corruptionStore is what the package needs of the local store.
type corruptionStore interface {
	Members() []kv.MemberAttributes
	HashKV(revision int64) (kv.HashKVResponse, error)
	Revision() (current, compacted int64)
}

// CorruptionConfig has the settings and the dependencies. member.Config and member.Member document them.
type CorruptionConfig struct {
	*settings.Settings
	ID     uint64
	Logger *slog.Logger

	Node   corruptionNode
	Store  corruptionStore
	View   *part.View
	Peers  part.Peers
	Hashes semaphore.Semaphore
	Alarms *Setter
}

// CorruptionChecker runs the initial and the periodic checks. It is safe for concurrent use.
type CorruptionChecker struct{ CorruptionConfig }

// NewCorruptionChecker returns a Checker.
func NewCorruptionChecker(c CorruptionConfig) *CorruptionChecker {
	return &CorruptionChecker{CorruptionConfig: c}
}

// Start starts the periodic checks, which run until ctx ends.
func (s *CorruptionChecker) Start(ctx context.Context, start func(func())) {
	start(func() { s.watchCorruption(ctx) })
	start(func() { s.watchDivergence(ctx) })
}
