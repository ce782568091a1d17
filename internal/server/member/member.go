// Package member assembles the parts of a running server. The handlers of packages rpc and httpapi call them.
//
// Each part owns its state and its loops. It embeds a part.Base, which has the settings, the Raft node and the store,
// and its own fields list the other parts that it uses. Member lists all parts, and parts.go connects them.
package member

import (
	"context"

	"github.com/balsa-raft/balsa/internal/base/semaphore"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/backups"
	"github.com/balsa-raft/balsa/internal/server/member/compaction"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/server/member/leases"
	"github.com/balsa-raft/balsa/internal/server/member/levels"
	"github.com/balsa-raft/balsa/internal/server/member/membership"
	"github.com/balsa-raft/balsa/internal/server/member/newhistory"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/member/reports"
	"github.com/balsa-raft/balsa/internal/server/member/writes"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/metrics/timeline"
	"github.com/balsa-raft/balsa/internal/server/metrics/usage"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// Member lists the parts. Only constructors take it: a handler keeps the parts that it uses. It is immutable, and what
// it points to is safe for concurrent use.
type Member struct {
	*part.Base
	Config Config

	Watches     *watch.Hub
	Budget      *admit.Budget
	Clients     *admit.Tracker
	Conns       *listener.ConnBudget
	Hashes      semaphore.Semaphore // concurrent hashes of all keys could exhaust the memory
	WatchMemory *admit.WatchMemory  // the watches' share of the budget
	Tokens      *authn.Tokens
	Passwords   *authn.Passwords
	RecentKeys  *usage.RecentKeys
	SlowLog     *usage.SlowLog
	Timeline    *timeline.Recorder // the recent metrics and events

	NewHistory *newhistory.Starter
	Reads      *reads.Barrier
	Routing    *forward.Router
	Streams    *Streams
	Faults     *FaultDetector
	TokenKeys  *access.Ring
	Access     *access.Checker
	Responses  *admit.Reserver
	Levels     *levels.Gate
	Alarms     *alarms.Setter
	Quota      *alarms.Quota
	Writes     *writes.Proposer
	Leases     *leases.Manager
	Corruption *alarms.CorruptionChecker
	Compaction *compaction.Manager
	Membership *membership.Manager
	Revisions  *reads.Sampler
	Backups    *backups.Manager
	Reports    *reports.Reporter
	Forwarder  *forward.Forwarder

	MemoryLimiter *writes.MemoryLimiter
}

// New returns the member that runs on a node and its store. start runs a goroutine that the caller waits for at
// shutdown.
func New(config Config, n part.Node, st part.Store, others part.Peers, start func(func())) *Member {
	view := part.NewView(n, config.Replica)
	s := &Member{
		Base:        &part.Base{Setup: config.Setup, Node: n, Store: st, View: view, Peers: others},
		Config:      config,
		Watches:     watch.NewHub(st),
		WatchMemory: &admit.WatchMemory{},
		Clients:     admit.NewTracker(config.clientLimits(), newScanSlots(st), config.Logger),
		Conns:       listener.NewConnBudget(config.MemoryBytes, config.Logger),
		Hashes:      semaphore.New(1),
		Passwords:   authn.NewPasswords(config.BcryptCost),
		RecentKeys:  &usage.RecentKeys{},
		SlowLog:     usage.NewSlowLog(config.Logger, config.SlowRequest),
		Timeline:    newTimeline(config),
	}
	s.Budget = s.newBudget()
	s.WatchMemory.Budget = s.Budget
	s.Watches.SetBudget(s.WatchMemory)
	s.Watches.ReadInBackground()
	s.addParts(config, start)
	s.Tokens.CacheBytesMax = s.Budget.Limit() / tokenCacheShare
	s.Tokens.RemainingAtPeers = s.Access.TokenRemainingAtPeers
	metrics.Register(s.Metrics, s.Reports.Collector())
	s.Metrics.TrackMembers(func() []node.Member { return s.Node.Status().Members })
	return s
}

func newScanSlots(st part.Store) *fair.Slots {
	return fair.NewSlots(func() int64 {
		revision, _ := st.Revision()
		return revision
	})
}

func newTimeline(c Config) *timeline.Recorder {
	return timeline.New(timeline.Config{
		ID: c.ID, Name: c.Name, Version: c.Version, FS: c.Env.Files(), Dir: c.MemberDir,
		Logger: c.Logger, Totals: c.Metrics.Totals,
	})
}

// StartLoops starts the background loops, which run until ctx ends. It closes ready once the member is published.
func (s *Member) StartLoops(ctx context.Context, start func(func()), ready chan struct{}) {
	start(func() { s.NewHistory.Run(ctx) })
	s.Membership.Start(ctx, start, ready)
	s.Leases.Start(ctx, start)
	s.Compaction.Start(ctx, start, ready)
	s.Corruption.Start(ctx, start)
	s.Reports.Start(ctx, start)
	start(func() { s.Levels.Run(ctx, ready) })
	start(func() { s.Quota.Run(ctx) })
	start(func() { s.MemoryLimiter.Run(ctx) })
	start(func() { s.Reads.Run(ctx) })
	start(func() { s.Routing.Run(ctx) })
	start(func() { s.TokenKeys.Run(ctx) })
	start(func() { s.Backups.Run(ctx) })
	start(func() { s.Streams.Run(ctx) })
	start(func() { s.Revisions.Run(ctx, ready) })
	start(func() { s.Conns.TrackDescriptors(ctx) })
	start(func() { s.SlowLog.Run(ctx) })
	start(func() { s.Budget.Run(ctx, s.Config.Logger) })
	start(func() { s.Budget.SweepLeases(ctx, s.hasLease) })
	start(func() { s.Budget.FollowCgroup(ctx, s.Config.Logger) })
	start(func() { s.notifyWatches(ctx) })
}
