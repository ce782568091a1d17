package settings

import (
	"math"
	"time"

	"golang.org/x/crypto/bcrypt"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// These are the defaults of the Settings. Package loader prints them in the help and in the reference. Where etcd has
// the setting, the default is etcd's.
const (
	DefaultToken = "etcd-cluster"

	DefaultHeartbeatInterval = node.DefaultHeartbeatInterval
	DefaultElectionTimeout   = node.DefaultElectionTimeout
	DefaultClockDrift        = 0.001

	DefaultMaxTxnOps                   = 128
	DefaultMaxRequestBytes             = 3 << 19 // 1.5 MiB
	DefaultMaxLearners                 = 1
	DefaultMaxConcurrentStreams uint32 = math.MaxUint32

	DefaultWatchProgressInterval = 10 * time.Minute
	DefaultKeepAliveMinTime      = 5 * time.Second
	DefaultKeepAliveInterval     = 2 * time.Hour
	DefaultKeepAliveTimeout      = 20 * time.Second

	DefaultAuthTokenTTL = 5 * time.Minute
	DefaultBcryptCost   = bcrypt.DefaultCost

	DefaultAuditLogBytes = 1 << 30
	DefaultSlowRequest   = 300 * time.Millisecond
)

// A Kubernetes API server has one connection, one Watch stream and a few watches per resource type. With 1,900 types,
// which is a lot, it has 2,000 connections.
const (
	DefaultMaxClientConnections = 10000
	DefaultMaxClientStreams     = 20000
	DefaultMaxClientWatches     = 100000
	DefaultMaxClientRequestRate = 200000 // above what a read benchmark on one host reaches
)

// DefaultAuditCalls returns the default of AuditCalls.
func DefaultAuditCalls() []string {
	return []string{audit.KindWrites, audit.KindRefusals}
}

// WithDefaults returns a copy in which defaults have replaced the zero values. It is for a caller that reads a few of
// the settings, while others may be missing or invalid. A server gets its defaults from validation.
func (s Settings) WithDefaults() *Settings {
	setDefault(&s.HeartbeatInterval, DefaultHeartbeatInterval)
	setDefault(&s.ElectionTimeout, DefaultElectionTimeout)
	setDefault(&s.Timeout, 5*time.Second+2*s.ElectionTimeout)
	setDefault(&s.ClockDrift, DefaultClockDrift)
	if s.MemoryBytes == 0 {
		s.MemoryBytes = platform.MemoryBytes()
	}
	setDefault(&s.StoreCacheBytes, min(64<<20, s.MemoryBytes/4))
	setDefault(&s.ScrubInterval, datadir.DefaultScrubInterval)
	setDefault(&s.MaxTxnOps, DefaultMaxTxnOps)
	setDefault(&s.MaxRequestBytes, DefaultMaxRequestBytes)
	setDefault(&s.MaxLearners, DefaultMaxLearners)
	setDefault(&s.MaxClientConnections, DefaultMaxClientConnections)
	setDefault(&s.MaxClientStreams, DefaultMaxClientStreams)
	setDefault(&s.MaxClientWatches, DefaultMaxClientWatches)
	setDefault(&s.MaxClientRequestRate, DefaultMaxClientRequestRate)
	setDefault(&s.SlowRequest, DefaultSlowRequest)
	setDefault(&s.WatchProgressInterval, DefaultWatchProgressInterval)
	s.WatchProgressInterval = max(s.WatchProgressInterval, 100*time.Millisecond)
	setDefault(&s.KeepAliveMinTime, DefaultKeepAliveMinTime)
	setDefault(&s.KeepAliveInterval, DefaultKeepAliveInterval)
	setDefault(&s.KeepAliveTimeout, DefaultKeepAliveTimeout)
	setDefault(&s.AuthTokenTTL, DefaultAuthTokenTTL)
	setDefault(&s.BcryptCost, DefaultBcryptCost)
	setDefault(&s.AuditLogBytes, DefaultAuditLogBytes)
	if s.AuditCalls == nil {
		s.AuditCalls = DefaultAuditCalls()
	}
	if len(s.PeerURLs) > 0 {
		setDefault(&s.AdvertisePeer, etcdapi.PeerAddress(s.PeerURLs[0]))
	}
	return &s
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}
