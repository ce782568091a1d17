// Package reports describes this member: for the diagnosis, the metrics and the history.
package reports

import (
	"context"
	"crypto/x509"
	"log/slog"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/lifecycle/volatile"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/backups"
	"github.com/balsa-raft/balsa/internal/server/member/compaction"
	"github.com/balsa-raft/balsa/internal/server/member/membership"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/metrics/timeline"
	"github.com/balsa-raft/balsa/internal/server/metrics/usage"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/server/settings/rehearsal"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// Node is what the package needs of the Raft node.
type Node interface {
	CheckCaughtUp() error
	Status() node.Status
	Connections() []node.Connection
}

// Store is what the package needs of the local store.
type Store interface {
	Auth() *auth.State
	Members() []kv.MemberAttributes
	Level() int
	Weigh(from, end string, limit int, visit func(kv.Weight)) (next string)
	Size() int64
	Alarms() []kv.Alarm
	Counts() kv.Counts
	LargeCommandSteps() int64
	Revision() (current, compacted int64)
}

// Config has the settings and the dependencies. member.Config and member.Member document them.
type Config struct {
	*settings.Settings
	ID             uint64
	MemberDir      string
	Logger         *slog.Logger
	Env            platform.Env
	Certificates   map[string]func() []*x509.Certificate
	LoadRestart    rehearsal.Loader
	Disk           *platform.Disk
	Audit          *audit.Auditor
	Preview        *access.LogPreview
	IsPeerKeyDue   func() bool
	InitialNames   map[uint64]string
	SharedSettings map[string]string
	TokenKey       diagnosis.KeyDigest
	Listeners      []diagnosis.Listener
	StoreDisk      kv.RepairableDisk

	Node       Node
	Store      Store
	View       *part.View
	Metrics    *metrics.Metrics
	Health     *health.Signal
	Watches    *watch.Hub
	Budget     *admit.Budget
	Clients    *admit.Tracker
	RecentKeys *usage.RecentKeys
	Conns      *listener.ConnBudget
	History    *timeline.Recorder
	Quota      *alarms.Quota
	Compaction *compaction.Manager
	Membership *membership.Manager
	Backups    *backups.Manager
}

// Reporter reads the other parts, and keeps the measurements that only reports need. It is safe for concurrent use.
type Reporter struct {
	Config

	sampler     *sampler
	rehearsal   *rehearsal.Monitor
	shutdown    atomic.Value // of string
	volatile    diagnosis.Volatile
	autoReplace atomic.Pointer[func(context.Context) *diagnosis.AutoReplace]
}

// New returns a Reporter. start runs a goroutine that the caller waits for at shutdown.
func New(c Config, start func(func())) *Reporter {
	s := &Reporter{Config: c, sampler: newSampler(c.MemberDir, c.Store, start)}
	if s.hasRealDir() {
		s.volatile = diagnosis.Volatile(volatile.Find(c.MemberDir))
	}
	s.rehearsal = rehearsal.NewMonitor(c.LoadRestart, s.connectedPeers, c.RTT(), c.Logger)
	return s
}

// SetShutdown sets Shutdown in all later reports.
func (s *Reporter) SetShutdown(state string) { s.shutdown.Store(state) }

// SetAutoReplace sets the source of AutoReplace in all later reports.
func (s *Reporter) SetAutoReplace(result func(context.Context) *diagnosis.AutoReplace) {
	s.autoReplace.Store(&result)
}

// Collector returns the metrics that are read at scrape time.
func (s *Reporter) Collector() prometheus.Collector { return collector{s} }

// Start starts the measurements, which run until ctx ends.
func (s *Reporter) Start(ctx context.Context, start func(func())) {
	start(func() { s.watchCertificates(ctx) })
	start(func() { s.rehearsal.Run(ctx, s.Env) })
	start(func() { s.sampleForReports(ctx) })
}
