package server

import (
	"context"
	"crypto/x509"
	"fmt"
	"log/slog"
	"strconv"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/ratelog"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/auditing"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/clientlimit"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/listener"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	"github.com/balsa-raft/balsa/server/internal/ranges"
	"github.com/balsa-raft/balsa/server/internal/resources"
	"github.com/balsa-raft/balsa/server/internal/usage"
	"github.com/balsa-raft/balsa/watch"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"
)

// member is what all services share. It is immutable, and what it points to is safe for concurrent use.
type member struct {
	config  memberConfig
	node    raftnode.Node
	store   raftnode.Store
	view    *view
	metrics *metrics.Metrics
	watches *watch.Hub
	streams *streams
	peers   raftnode.Peers
	lessor  *lessor
	passer  *passer
	levels  *levels
	quota   *quota
	budget  *membudget.Budget
	clients *clientlimit.Tracker
	conns   *listener.ConnBudget
	turns   *ranges.Scheduler
	hashes  hashes
	full    *fullLeases
	drops   *ratelog.Limiter // about responses that were dropped
	// watchMemory is what watches take of the budget.
	watchMemory *membudget.WatchMemory
	// tokens and passwords prove who a client is.
	tokens    *authn.Tokens
	passwords *authn.Passwords
	// requests and slow are about calls that have ended.
	requests *usage.RecentKeys
	slow     *usage.SlowLog
	// timeout is how long a request may wait for the cluster: etcd's 5 s, and twice the election timeout.
	timeout time.Duration
}

// memberConfig has the settings of a member. Fields without a comment are those of server.Config, with its defaults
// filled in.
type memberConfig struct {
	ID                 uint64
	Name, Dir, Version string
	Logger             *slog.Logger

	AdvertiseClientURLs, PeerURLs []string
	InitialPeerURLs               map[uint64][]string // of the initial members, by ID
	AdvertisePeer, ListenPeer     string
	PeerTLS                       *balsa.TLS
	Certificates                  map[string]func() []*x509.Certificate

	HeartbeatInterval, ElectionTimeout time.Duration
	ClockDrift                         float64

	MaxTxnOps, MaxRequestBytes, MaxLearners int
	ClientLimits                            clientlimit.Limits
	MemoryBytes, QuotaBackendBytes          int64
	GoMemoryBytes                           int64 // MemoryBytes without the store's cache outside the Go heap
	OnDisk                                  bool  // the store keeps its keys on disk

	CompactionPeriod                               time.Duration
	CompactionRevisions                            int64
	CorruptCheckInterval, CompactHashCheckInterval time.Duration
	SlowRequest, WatchProgressInterval             time.Duration

	AuthTokenTTL   time.Duration
	BcryptCost     int
	ClientCertAuth bool

	// The server creates these before it opens the node.
	metrics *metrics.Metrics
	disk    *resources.Disk
	signer  authn.Signer
	audit   *auditing.Auditor // nil without an audit log
}

// newMember returns the member that runs on a node and its store. start runs a goroutine that the caller waits for
// when it closes.
func newMember(
	config memberConfig, n raftnode.Node, st raftnode.Store, others raftnode.Peers, start func(func()),
) *member {
	b := membudget.New(membudget.Config{
		TotalBytes: config.MemoryBytes, GoBytes: config.GoMemoryBytes, MaxRequestBytes: config.MaxRequestBytes,
		Received: config.metrics.Calls.ReceivedBytes, Sent: config.metrics.Calls.SentBytes, Logger: config.Logger,
	})
	s := &member{
		config: config, node: n, store: st, peers: others,
		view:        newView(n),
		metrics:     config.metrics,
		watches:     watch.NewHub(st),
		streams:     newStreams(),
		lessor:      newLessor(config, n, st, start),
		levels:      newLevels(),
		quota:       config.quota(),
		budget:      b,
		watchMemory: &membudget.WatchMemory{Budget: b},
		clients:     clientlimit.NewTracker(config.ClientLimits, config.Logger),
		conns:       listener.NewConnBudget(config.MemoryBytes, config.Logger),
		turns:       ranges.NewScheduler(),
		hashes:      newHashes(),
		full:        &fullLeases{},
		drops:       &ratelog.Limiter{},
		tokens:      authn.NewTokens(config.signer, config.AuthTokenTTL),
		passwords:   authn.NewPasswords(config.BcryptCost),
		requests:    &usage.RecentKeys{},
		slow:        usage.NewSlowLog(config.Logger, config.SlowRequest),
		timeout:     5*time.Second + 2*config.ElectionTimeout,
	}
	s.watches.SetBudget(s.watchMemory)
	s.levels.capped.Store(hasDowngradeFile(config.Dir, n.Status().Cluster))
	s.tokens.RemainingAtPeers = s.leftElsewhere
	s.passer = newPasser(config, s.view, st, others)
	metrics.Register(s.metrics, reader{s})
	return s
}

// startLoops starts the background loops, which run until ctx ends. It closes ready once the member is published.
func (s *member) startLoops(ctx context.Context, start func(func()), ready chan struct{}) {
	start(func() {
		if s.publish(ctx) {
			s.config.Logger.Info("ready to serve client requests")
			close(ready)
			s.followPeerURLs(ctx)
		}
	})
	start(func() { s.keepRaisingLevel(ctx, ready) })
	start(func() { s.conns.TrackDescriptors(ctx) })
	start(func() { s.forgetRemoved(ctx) })
	start(func() { s.followStore(ctx) })
	start(func() { s.lessor.run(ctx) })
	start(func() { s.passer.run(ctx) })
	start(func() { s.watchCertificates(ctx) })
	start(func() { s.followLeader(ctx) })
	start(func() {
		// A store that is behind the log keeps all its files until it is written to, and a trim writes.
		select {
		case <-ready:
			s.trimStore(ctx)
		case <-ctx.Done():
		}
	})
	start(func() { (&quotaKeeper{member: s}).run(ctx) })
	start(func() { s.compactOld(ctx) })
	start(func() { s.watchCorruption(ctx) })
	start(func() { s.slow.Run(ctx) })
	start(func() { s.budget.Run(ctx, s.config.Logger) })
}

// propose replicates a command and returns the store's answer to it. The errors it returns are the client's.
func (s *member) propose(ctx context.Context, request proto.Message, command kv.Command) (*kv.Response, error) {
	command.Caller = authn.CallerOf(ctx)
	if err := command.Check(s.limits()); err != nil {
		return nil, etcdapi.StoreError(err)
	}
	if size := proto.Size(request); size > s.config.MaxRequestBytes {
		s.tellReason(ctx, fmt.Sprintf(TooLarge, strconv.Itoa(size), strconv.Itoa(s.config.MaxRequestBytes)))
		return nil, rpctypes.ErrGRPCRequestTooLarge
	}
	done, err := s.admit(ctx, kv.Op{Put: command.Put, DeleteRange: command.DeleteRange, Txn: command.Txn})
	if err != nil {
		return nil, err
	}
	defer done()
	if err := s.requireLeader(ctx); err != nil {
		return nil, err
	}
	if err := s.mayWrite(ctx, command); err != nil {
		return nil, err
	}
	if err := s.mayAttach(kv.Op{Put: command.Put, Txn: command.Txn}); err != nil {
		return nil, err
	}
	if err := s.mayPutLongKeys(kv.Op{Put: command.Put, Txn: command.Txn}); err != nil {
		return nil, err
	}
	proposed, err := s.mayPropose(ctx, command)
	if err != nil {
		return nil, err
	}
	defer proposed()
	waiting, cancel := s.deadline(ctx)
	defer cancel()
	s.metrics.Pending.Add(1)
	result, err := s.proposeForCaller(waiting, command)
	s.metrics.Pending.Add(-1)
	if err != nil {
		s.metrics.Failed.Add(1)
		return nil, etcdapi.ProposeError(ctx, err)
	}
	if etcdapi.IsDropped(result.Value.Err) {
		return nil, s.responseDropped(ctx, result.Value.Err)
	}
	if result.Value.Err != nil {
		return nil, etcdapi.StoreError(result.Value.Err)
	}
	return &result.Value, nil
}

// admit rejects a write that this member has no memory or time for, before it has any effect. The caller calls done at
// the end.
func (s *member) admit(ctx context.Context, op kv.Op) (done func(), err error) {
	if err := s.checkRescans(ctx, op.Txn); err != nil {
		return nil, err
	}
	if err := s.chargeTombstones(ctx, op); err != nil {
		return nil, err
	}
	return s.reserve(ctx, op)
}

func (s *member) limits() kv.Limits { return kv.Limits{TxnOpsMax: s.config.MaxTxnOps} }

// deadline bounds how long a request may wait for the cluster. If the client's own deadline is earlier, it stays
// as it is, which costs nothing.
func (s *member) deadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if end, ok := ctx.Deadline(); ok && time.Until(end) <= s.timeout {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, s.timeout)
}

func (s *member) leads() bool {
	s.view.refresh()
	return s.view.leader.Load() == s.view.selfID
}
