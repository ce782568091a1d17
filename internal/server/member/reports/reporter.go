// Package reports describes this member: for the diagnosis, the metrics and the history.
package reports

import (
	"context"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/lifecycle/volatile"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/backups"
	"github.com/balsa-raft/balsa/internal/server/member/compaction"
	"github.com/balsa-raft/balsa/internal/server/member/membership"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics/timeline"
	"github.com/balsa-raft/balsa/internal/server/metrics/usage"
	"github.com/balsa-raft/balsa/internal/server/settings/rehearsal"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// Sources are the parts of the member that a report describes, and facts of its start.
type Sources struct {
	Watches    *watch.Hub
	Budget     *admit.Budget
	Clients    *admit.Tracker
	RecentKeys *usage.RecentKeys
	Conns      *listener.ConnBudget
	Timeline   *timeline.Recorder
	Quota      *alarms.Quota
	Compaction *compaction.Manager
	Membership *membership.Manager
	Backups    *backups.Manager

	// member.Config documents these.
	Preview        *access.LogPreview
	IsPeerKeyDue   func() bool
	SharedSettings map[string]string
	TokenKey       diagnosis.KeyDigest
	Listeners      []diagnosis.Listener
	StoreDisk      kv.RepairableDisk
}

// Reporter reads the other parts, and keeps the measurements that only reports need. It is safe for concurrent use.
type Reporter struct {
	*part.Base
	Sources

	sampler     *sampler
	rehearsal   *rehearsal.Monitor
	shutdown    atomic.Value // of string
	volatile    diagnosis.Volatile
	autoReplace atomic.Pointer[func(context.Context) *diagnosis.AutoReplace]
}

// New returns a Reporter. start runs a goroutine that the caller waits for at shutdown.
func New(b *part.Base, sources Sources, start func(func())) *Reporter {
	s := &Reporter{Base: b, Sources: sources, sampler: newSampler(b.MemberDir, b.Store, start)}
	if s.hasRealDir() {
		s.volatile = diagnosis.Volatile(volatile.Find(b.MemberDir))
	}
	s.rehearsal = rehearsal.NewMonitor(b.LoadRestart, s.connectedPeers, b.RTT(), b.Logger)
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
