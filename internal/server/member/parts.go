package member

import (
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
)

// addParts creates the parts. Each gets pointers to those that it uses, so it must be created after them.
func (s *Member) addParts(c Config, start func(func())) {
	b := s.Base

	s.NewHistory = newhistory.New(b, c.Found, c.LostArchiveEnd)
	s.Reads = reads.New(b, s.NewHistory, c.LeaseBacklog, c.HasServedState)
	s.Revisions = reads.NewSampler(b, s.Reads)
	s.Responses = &admit.Reserver{Budget: s.Budget, Clients: s.Clients, Store: s.Store, Logger: c.Logger}

	s.TokenKeys = access.NewRing(b, s.Reads)
	s.Tokens = authn.NewTokens(c.Signer, s.TokenKeys, c.AuthTokenTTL)
	s.Access = access.New(b, s.Reads, s.Tokens, c.Preview)

	s.Levels = levels.New(b)
	s.Alarms = alarms.NewSetter(b, s.Levels)
	s.Quota = alarms.NewQuota(b, s.Alarms)
	s.MemoryLimiter = writes.NewMemoryLimiter(b, s.Quota, c.MemoryLimits)
	s.Writes = writes.New(b, writes.Parts{
		Budget: s.Budget, Responses: s.Responses, Reads: s.Reads, Access: s.Access, Levels: s.Levels, Quota: s.Quota,
		MemoryLimiter: s.MemoryLimiter,
	})
	s.Leases = leases.New(b, c.LeaseBacklog, start)

	s.Routing = forward.NewRouter(b, s.Reads)
	s.Forwarder = &forward.Forwarder{
		Base: b, Routing: s.Routing, Budget: s.Budget, Responses: s.Responses, Reads: s.Reads, Access: s.Access,
		Writes: s.Writes, Leases: s.Leases,
	}
	s.Streams = newStreams(b, s.Routing)
	s.Faults = &FaultDetector{b}

	s.Corruption = alarms.NewCorruptionChecker(b, s.Alarms, s.Hashes)
	s.Compaction = compaction.New(b)
	s.Membership = membership.New(b, s.Levels, s.NewHistory)
	s.Backups = backups.New(b, s.Reads, c.BackupPolicy)
	s.Reports = reports.New(b, reports.Sources{
		Watches: s.Watches, Budget: s.Budget, Clients: s.Clients, RecentKeys: s.RecentKeys, Conns: s.Conns,
		Timeline: s.Timeline, Quota: s.Quota, Compaction: s.Compaction, Membership: s.Membership, Backups: s.Backups,
		Preview: c.Preview, IsPeerKeyDue: c.IsPeerKeyDue, SharedSettings: c.Shared(c.Deps, c.Signer),
		TokenKey: c.Signer.KeyDigest(), Listeners: c.Listeners, StoreDisk: c.StoreDisk,
	}, start)
}
