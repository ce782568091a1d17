package alarms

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
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// quotaNode is what the package needs of the Raft node.
type quotaNode interface {
	Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error)
	TransferLeadership(ctx context.Context, to balsa.NodeID) error
	Status() node.Status
	CompactSoon()
	Connections() []node.Connection
	RTT(to balsa.NodeID) rtt.Estimate
	Err() error
	Close() error
}

// quotaStore is what the package needs of the local store.
type quotaStore interface {
	Measure(ctx context.Context, op kv.Op, bytesMax int64) (built, encoded int64)
	Size() int64
	QuotaAlarms() []uint64
	AlarmIs(r kv.AlarmRequest) bool
	Refuses(c kv.Command) error
}

// quotaPeers is what the package needs of the other members.
type quotaPeers interface {
	Conn(to balsa.NodeID) (grpc.ClientConnInterface, error)
}

// QuotaConfig has the settings and the dependencies. member.Config and member.Member document them.
type QuotaConfig struct {
	*settings.Settings
	ID     uint64
	Logger *slog.Logger
	Disk   *platform.Disk

	Node    quotaNode
	Store   quotaStore
	Peers   quotaPeers
	View    *part.View
	Metrics *metrics.Metrics
	Health  *health.Signal
	Alarms  *Setter
}

// Quota has this member's storage limit. It is safe for concurrent use.
type Quota struct {
	QuotaConfig

	limit      int64 // in bytes, never 0
	unlimited  bool
	rejections chan chan struct{}
	// isNeeded is set while this voter's disk lacks space, and the other voters are no quorum with space.
	isNeeded atomic.Bool
}

// NewQuota returns an Quota.
func NewQuota(c QuotaConfig) *Quota {
	s := &Quota{QuotaConfig: c, limit: c.QuotaBackendBytes, rejections: make(chan chan struct{})}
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
func (s *Quota) Run(ctx context.Context) { (&monitor{Quota: s}).run(ctx) }
