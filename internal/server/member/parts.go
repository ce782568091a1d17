package member

import (
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/backups"
	"github.com/balsa-raft/balsa/internal/server/member/compaction"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/server/member/leases"
	"github.com/balsa-raft/balsa/internal/server/member/levels"
	"github.com/balsa-raft/balsa/internal/server/member/membership"
	"github.com/balsa-raft/balsa/internal/server/member/newhistory"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/member/reports"
	"github.com/balsa-raft/balsa/internal/server/member/writes"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// A part gets pointers to the parts that it uses, so it must be created after them.

func (s *Member) addReadPath(c Config) {
	s.NewHistory = newhistory.New(newhistory.Config{
		Logger: c.Logger, Cluster: s.Node.Status().Cluster, Found: c.Found, LostEnd: c.LostArchiveEnd,
		FS: c.Env.DataFiles(c.UnsafeNoFsync), Dir: c.MemberDir, Node: s.Node, Store: s.Store, Peers: s.Peers,
	})
	s.Reads = reads.New(reads.Config{
		Settings: c.Settings, LeaseBacklog: c.LeaseBacklog, HasServedState: c.HasServedState,
		Node: s.Node, Store: s.Store, View: s.View, Metrics: s.Metrics, History: s.NewHistory,
	})
	s.Routing = forward.NewRouter(forward.RouterConfig{
		Settings: c.Settings, Logger: c.Logger,
		View: s.View, Metrics: s.Metrics, Health: c.Health, Peers: s.Peers, Reads: s.Reads,
	})
	s.Streams = newStreams(streamsConfig{Settings: c.Settings, View: s.View, Routing: s.Routing})
	s.Faults = newFaultDetector(faultsConfig{Settings: c.Settings, Node: s.Node, Health: c.Health})
	s.TokenKeys = access.NewRing(access.RingConfig{
		Logger: c.Logger, FS: c.Env.DataFiles(c.UnsafeNoFsync), MemberDir: c.MemberDir, AdvertisePeer: c.AdvertisePeer,
		Node: s.Node, Store: s.Store, Peers: s.Peers, Reads: s.Reads,
	})
	s.Tokens = authn.NewTokens(c.Signer, s.TokenKeys, c.AuthTokenTTL)
	s.Access = access.New(access.Config{
		Settings: c.Settings, ID: c.ID, Preview: c.Preview,
		Node: s.Node, Store: s.Store, Peers: s.Peers, Tokens: s.Tokens, Reads: s.Reads,
	})
	s.Responses = admit.NewReserver(admit.ReserverConfig{
		Logger: c.Logger, Store: s.Store, Budget: s.Budget, Clients: s.Clients,
	})
}

func (s *Member) addWritePath(c Config, start func(func())) {
	s.Levels = levels.New(levels.Config{
		Settings: c.Settings, Logger: c.Logger,
		Self: kv.MemberAttributes{ID: c.ID, Name: c.Name, ClientURLs: c.ClientURLs},
		Node: s.Node, Store: s.Store,
	})
	s.Alarms = alarms.New(alarms.Config{Settings: c.Settings, Node: s.Node, Store: s.Store, Levels: s.Levels})
	s.Quota = alarms.NewQuota(alarms.QuotaConfig{
		Settings: c.Settings, ID: c.ID, Logger: c.Logger, Disk: c.Disk,
		Node: s.Node, Store: s.Store, View: s.View, Peers: s.Peers, Metrics: s.Metrics, Health: c.Health,
		Alarms: s.Alarms,
	})
	s.Writes = writes.New(writes.Config{
		Settings: c.Settings, Disk: c.Disk, IsRehearsal: lineage.IsRehearsal(s.Node.Status().Cluster),
		Node: s.Node, Store: s.Store, Metrics: s.Metrics, Budget: s.Budget, Reads: s.Reads, Access: s.Access,
		Responses: s.Responses, Levels: s.Levels, Quota: s.Quota,
	})
	s.Leases = leases.New(leases.Config{
		Settings: c.Settings, ID: c.ID, LeaseBacklog: c.LeaseBacklog,
		Node: s.Node, Store: s.Store, View: s.View, Metrics: s.Metrics, Peers: s.Peers,
	}, start)
	s.Forwarder = forward.New(forward.Config{
		Settings: c.Settings, Audit: c.Audit,
		View: s.View, Metrics: s.Metrics, Health: c.Health, Budget: s.Budget, Reads: s.Reads, Routing: s.Routing,
		Access: s.Access, Responses: s.Responses, Writes: s.Writes, Leases: s.Leases,
	})
}

func (s *Member) addMaintenance(c Config) {
	s.Corruption = alarms.NewCorruptionChecker(alarms.CorruptionConfig{
		Settings: c.Settings, ID: c.ID, Logger: c.Logger,
		Node: s.Node, Store: s.Store, View: s.View, Peers: s.Peers, Hashes: s.Hashes, Alarms: s.Alarms,
	})
	s.Compaction = compaction.New(compaction.Config{
		Settings: c.Settings, Logger: c.Logger, FS: c.Env.DataFiles(c.UnsafeNoFsync), MemberDir: c.MemberDir,
		Node: s.Node, Store: s.Store, View: s.View,
	})
	initialPeerURLs := map[uint64][]string{}
	for _, m := range c.Members {
		initialPeerURLs[m.ID] = m.PeerURLs
	}
	s.Membership = membership.New(membership.Config{
		Settings: c.Settings, ID: c.ID, Logger: c.Logger, ClientURLs: c.ClientURLs,
		InitialPeerURLs: initialPeerURLs, PeerTLS: c.PeerTLS,
		Node: s.Node, Store: s.Store, Levels: s.Levels, History: s.NewHistory,
	})
	s.Revisions = reads.NewSampler(reads.SamplerConfig{Node: s.Node, Store: s.Store, View: s.View, Reads: s.Reads})
}

func (s *Member) addReports(c Config, start func(func())) {
	s.Backups = backups.New(backups.Config{
		Policy: c.BackupPolicy, LogInterval: c.BackupLogInterval(), RTT: c.RTT(),
		Node: s.Node, Store: s.Store, Peers: s.Peers, Reads: s.Reads,
	})
	initialNames := map[uint64]string{}
	for _, m := range c.Members {
		initialNames[m.ID] = m.Name
	}
	s.Reports = reports.New(reports.Config{
		Settings: c.Settings, ID: c.ID, MemberDir: c.MemberDir, Logger: c.Logger, Env: c.Env,
		Certificates: c.Certificates, LoadRestart: c.LoadRestart, Disk: c.Disk, Audit: c.Audit,
		InitialNames: initialNames, SharedSettings: c.Shared(c.Deps, c.Signer),
		IsPeerKeyDue: c.IsPeerKeyDue,
		Listeners:    c.Listeners, StoreDisk: c.StoreDisk, TokenKey: c.Signer.KeyDigest(), Preview: c.Preview,
		Node: s.Node, Store: s.Store, View: s.View, Metrics: s.Metrics, Health: c.Health, Watches: s.Watches,
		Budget: s.Budget, Clients: s.Clients, Conns: s.Conns, History: s.History, Quota: s.Quota,
		Compaction: s.Compaction, Membership: s.Membership, Backups: s.Backups, RecentKeys: s.RecentKeys,
	}, start)
}
