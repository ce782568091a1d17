// Package quota rejects the writes for which the store or the disk has no space, and manages the NOSPACE alarm.
package quota

import (
	"context"
	"log/slog"
	"math"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/config/settings"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/resources"
	"github.com/balsa-raft/balsa/internal/server/member/view"
	"github.com/balsa-raft/balsa/internal/server/observe/metrics"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Node is what the package needs of the Raft node.
type Node interface {
	Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error)
	TransferLeadership(ctx context.Context, to balsa.NodeID) error
	Status() node.Status
	CompactSoon()
	Connections() []node.Connection
	RTT(to balsa.NodeID) rtt.Estimate
	Err() error
	Close() error
}

// Store is what the package needs of the local store.
type Store interface {
	Measure(ctx context.Context, op kv.Op, bytesMax int64) (built, encoded int64)
	Size() int64
	QuotaAlarms() []uint64
	AlarmIs(r kv.AlarmRequest) bool
	Refuses(c kv.Command) error
}

// Peers is what the package needs of the other members.
type Peers interface {
	Conn(to balsa.NodeID) (grpc.ClientConnInterface, error)
}

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	*settings.Settings
	ID     uint64
	Logger *slog.Logger
	Disk   *resources.Disk

	Node    Node
	Store   Store
	Peers   Peers
	View    *view.View
	Metrics *metrics.Metrics
	Health  *health.Signal
	Alarms  *alarms.Setter
}

// Enforcer has this member's storage limit. It is safe for concurrent use.
type Enforcer struct {
	Config

	limit      int64 // in bytes, never 0
	unlimited  bool
	rejections chan chan struct{}
	// isNeeded is set while this voter's disk lacks space, and the other voters are no quorum with space.
	isNeeded atomic.Bool
}

// New returns an Enforcer.
func New(c Config) *Enforcer {
	s := &Enforcer{Config: c, limit: c.QuotaBackendBytes, rejections: make(chan chan struct{})}
	switch {
	case c.QuotaBackendBytes > 0:
	case c.OnDisk: // only the disk limits the store
		s.limit, s.unlimited = math.MaxInt64, true
	case c.QuotaBackendBytes < 0:
		s.limit, s.unlimited = c.MemoryBytes, true
	default:
		s.limit = c.MemoryBytes / 3 * 2 // the rest is for work on the store, and for garbage
	}
	return s
}

// Run monitors the store and the disk, until ctx ends.
func (s *Enforcer) Run(ctx context.Context) { (&monitor{Enforcer: s}).run(ctx) }
