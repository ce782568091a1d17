// Package member is the core of a server, independent of the transport: the write path, read consistency,
// authorization, leases, membership changes, and the background loops for quota, compaction, feature levels and
// corruption checks.
package member

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/ratelog"
	"github.com/balsa-raft/balsa/internal/server/rehearsal"
	"github.com/balsa-raft/balsa/internal/server/revtime"
	"github.com/balsa-raft/balsa/internal/server/serverenv"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/clientlimit"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/history"
	"github.com/balsa-raft/balsa/server/internal/listener"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	"github.com/balsa-raft/balsa/server/internal/ranges"
	"github.com/balsa-raft/balsa/server/internal/usage"
	"github.com/balsa-raft/balsa/watch"
)

// Member is the state that all services share. It is immutable, and what it points to is safe for concurrent use.
type Member struct {
	Config         Config
	Node           raftnode.Node
	Store          raftnode.Store
	View           *view
	Metrics        *metrics.Metrics
	Watches        *watch.Hub
	Streams        *streams
	Peers          raftnode.Peers
	Routing        *routing
	relayed        *relayed
	lessor         *lessor
	forwarder      *forwarder
	levels         *levels
	Quota          *quota
	Budget         *membudget.Budget
	Clients        *clientlimit.Tracker
	Conns          *listener.ConnBudget
	RangeScheduler *ranges.Scheduler
	Hashes         hashSemaphore
	FullLeases     *fullLeases
	revisionTimes  *revtime.Index
	sampler        *sampler
	rehearsal      *rehearsal.Monitor
	dropLog        *ratelog.Limiter // rate-limits the log of dropped responses
	// WatchMemory is the watches' share of the budget.
	WatchMemory *membudget.WatchMemory
	// Tokens and Passwords authenticate clients.
	Tokens    *authn.Tokens
	Passwords *authn.Passwords
	// RecentKeys and SlowLog observe completed calls.
	RecentKeys *usage.RecentKeys
	SlowLog    *usage.SlowLog
	// History has the recent metrics and events: see RecordHistory.
	History *history.Recorder
	// Timeout is how long a request may wait for the cluster: etcd's 5 s, and twice the election timeout.
	Timeout time.Duration
}

// New returns the member that runs on a node and its store. start runs a goroutine that the caller waits for at
// shutdown.
func New(config Config, n raftnode.Node, st raftnode.Store, others raftnode.Peers, start func(func())) *Member {
	s := &Member{
		Config: config, Node: n, Store: st, Peers: others,
		View:           NewView(n),
		Metrics:        config.Metrics,
		Watches:        watch.NewHub(st),
		Streams:        newStreams(),
		Routing:        newRouting(),
		relayed:        &relayed{uncovered: make(chan struct{}, 1)},
		levels:         newLevels(),
		Quota:          config.quota(),
		WatchMemory:    &membudget.WatchMemory{},
		Clients:        clientlimit.NewTracker(config.ClientLimits, config.Logger),
		Conns:          listener.NewConnBudget(config.MemoryBytes, config.Logger),
		RangeScheduler: ranges.NewScheduler(),
		Hashes:         newHashSemaphore(),
		FullLeases:     &fullLeases{},
		revisionTimes:  &revtime.Index{},
		sampler:        newSampler(config.Dir, st, start),
		dropLog:        &ratelog.Limiter{},
		Tokens:         authn.NewTokens(config.Signer, config.AuthTokenTTL),
		Passwords:      authn.NewPasswords(config.BcryptCost),
		RecentKeys:     &usage.RecentKeys{},
		SlowLog:        usage.NewSlowLog(config.Logger, config.SlowRequest),
		History:        newHistory(config),
		Timeout:        5*time.Second + 2*config.ElectionTimeout,
	}
	s.rehearsal = rehearsal.NewMonitor(config.LoadRestart, s.tlsPeers, config.Logger)
	s.Budget = s.newBudget()
	s.WatchMemory.Budget = s.Budget
	s.Watches.SetBudget(s.WatchMemory)
	s.levels.capped.Store(HasDowngradeFile(config.Env.Files(), config.Dir, n.Status().Cluster))
	s.Tokens.RemainingAtPeers = s.tokenRemainingAtPeers
	s.lessor, s.forwarder = newLessor(s, start), newForwarder(s, start)
	metrics.Register(s.Metrics, collector{s})
	return s
}

// StartLoops starts the background loops, which run until ctx ends. It closes ready once the member is published.
func (s *Member) StartLoops(ctx context.Context, start func(func()), ready chan struct{}) {
	start(func() {
		if s.publish(ctx) {
			s.logPeers()
			s.Config.Logger.Info("ready to serve client requests")
			close(ready)
			start(func() { s.publishPriority(ctx) })
			s.updatePeerURLs(ctx)
		}
	})
	start(func() { s.keepRaisingLevel(ctx, ready) })
	start(func() { s.Conns.TrackDescriptors(ctx) })
	start(func() { s.forgetRemoved(ctx) })
	start(func() { s.notifyWatches(ctx) })
	start(func() { s.followHealth(ctx) })
	start(func() { s.coverRelayed(ctx) })
	start(func() { s.lessor.run(ctx) })
	start(func() { s.forwarder.run(ctx) })
	start(func() { s.watchCertificates(ctx) })
	start(func() { s.rehearsal.Run(serverenv.With(ctx, s.Config.Env)) })
	start(func() { s.cancelWhenLeaderless(ctx) })
	start(func() {
		// A store that is behind the log keeps all its files until it is written to, and a trim writes.
		select {
		case <-ready:
			s.trimStore(ctx)
		case <-ctx.Done():
		}
	})
	start(func() { (&quotaMonitor{Member: s}).run(ctx) })
	start(func() { s.autoCompact(ctx) })
	start(func() { s.sampleRevisions(ctx, ready) })
	start(func() { s.sampleForReports(ctx) })
	start(func() { s.watchCorruption(ctx) })
	start(func() { s.watchDivergence(ctx) })
	start(func() { s.SlowLog.Run(ctx) })
	start(func() { s.Budget.Run(ctx, s.Config.Logger) })
}

// Propose replicates a command and returns the store's response. It returns errors for the client.
func (s *Member) Propose(ctx context.Context, request proto.Message, command kv.Command) (*kv.Response, error) {
	shared := takeSharedWrite(ctx, request)
	//mutant:false forwarded-write-proposed-twice
	if shared.Result != nil {
		return s.responseOf(ctx, shared.Result)
	}
	command.Caller = authn.CallerOf(ctx)
	if err := command.Check(s.TxnLimits()); err != nil {
		return nil, etcdapi.StoreError(err)
	}
	if size := proto.Size(request); size > s.Config.MaxRequestBytes {
		s.setReason(ctx, fmt.Sprintf(etcdapi.TooLarge, strconv.Itoa(size), strconv.Itoa(s.Config.MaxRequestBytes)))
		return nil, rpctypes.ErrGRPCRequestTooLarge
	}
	done, err := s.admit(ctx, kv.Op{Put: command.Put, DeleteRange: command.DeleteRange, Txn: command.Txn})
	if err != nil {
		return nil, err
	}
	defer done()
	if err := s.RequireLeader(ctx); err != nil {
		return nil, err
	}
	if err := s.checkQuota(ctx, command); err != nil {
		return nil, err
	}
	if err := s.checkLeaseSize(kv.Op{Put: command.Put, Txn: command.Txn}); err != nil {
		return nil, err
	}
	if err := s.checkLongKeys(kv.Op{Put: command.Put, Txn: command.Txn}); err != nil {
		return nil, err
	}
	proposed, err := s.checkLevel(ctx, command)
	if err != nil {
		return nil, err
	}
	defer proposed()
	waiting, cancel := s.Deadline(ctx)
	defer cancel()
	s.Metrics.Pending.Add(1)
	result, err := s.proposeForCaller(waiting, command, shared.Tag)
	s.Metrics.Pending.Add(-1)
	if err != nil {
		s.Metrics.Failed.Add(1)
		return nil, etcdapi.ProposeError(ctx, err)
	}
	return s.responseOf(ctx, &result.Value)
}

// responseOf returns the client's error for an applied command that has no response.
func (s *Member) responseOf(ctx context.Context, r *kv.Response) (*kv.Response, error) {
	if etcdapi.IsDropped(r.Err) {
		return nil, s.ResponseDropped(ctx, r.Err)
	}
	if r.Err != nil {
		return nil, etcdapi.StoreError(r.Err)
	}
	return r, nil
}

// admit rejects a write that this member has no memory or time for, before it has any effect. The caller calls done at
// the end.
func (s *Member) admit(ctx context.Context, op kv.Op) (done func(), err error) {
	if err := s.checkRescans(ctx, op.Txn); err != nil {
		return nil, err
	}
	if err := s.chargeTombstones(ctx, op); err != nil {
		return nil, err
	}
	return s.Reserve(ctx, op)
}

func (s *Member) TxnLimits() kv.Limits { return kv.Limits{TxnOpsMax: s.Config.MaxTxnOps} }

// Deadline bounds how long a request may wait for the cluster. If the client's own deadline is earlier, it returns ctx
// unchanged, which saves an allocation.
func (s *Member) Deadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= s.Timeout {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, s.Timeout)
}

func (s *Member) isLeader() bool {
	s.View.Refresh()
	return s.View.Leader.Load() == s.View.SelfID
}
