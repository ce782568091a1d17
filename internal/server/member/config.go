package member

import (
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/backups"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/server/member/newhistory"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/serverlog"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Config is what one run of a member is given: what all its parts share, and what only some need.
type Config struct {
	part.Setup

	Listeners []diagnosis.Listener // that other hosts may be able to reach
	RecentLog *serverlog.Tail
	Signer    authn.Signer // for AuthToken
	StoreDisk kv.RepairableDisk

	// LeaseBacklog is filled by the node. If it is nil, renewals wait for the applier.
	LeaseBacklog *renewal.Backlog
	// HasServedState means that the store has all that this member had served before its start.
	HasServedState bool
	// Found is what MemberDir showed of lost writes before the start.
	Found newhistory.Directory
	// MemoryLimits are those that MemberDir has recorded.
	MemoryLimits datadir.MemoryLimits
	// LostArchiveEnd is the node's method. It may be nil.
	LostArchiveEnd newhistory.LostArchiveEnd
	// BackupPolicy is nil for a server that has no archive, and cannot inherit one.
	BackupPolicy *backups.Policy
	// Preview was filled by the node at its start. It may be nil.
	Preview *access.LogPreview
	// IsPeerKeyDue, if not nil, reports whether clients must authenticate, and peers need no certificate.
	IsPeerKeyDue func() bool
}

func (c *Config) clientLimits() admit.ClientLimits {
	return admit.ClientLimits{
		admit.Connections:   int64(c.MaxClientConnections),
		admit.Streams:       int64(c.MaxClientStreams),
		admit.Watches:       int64(c.MaxClientWatches),
		admit.RequestRate:   int64(c.MaxClientRequestRate),
		admit.ResponseBytes: c.MaxClientResponseBytes,
	}
}
