// Package settings has all that a server is given: its Settings, which are plain values, and its Deps, which are live
// objects. Package loader fills both from flags.
//
// Fill the Settings, then call Validate or ValidateFor once. After that nothing changes them, and all parts
// of the server read them through one pointer.
package settings

import (
	"log/slog"
	"time"

	"github.com/balsa-raft/balsa/internal/network/rtt"
)

// Settings are the values that a user chooses. The row of a field in package loader describes it. Validation replaces
// zero values by their defaults. The tag "shared" has the flag of a setting that should be equal on all members: see
// Shared.
type Settings struct {
	Name, ClusterName string
	Version           string

	// Dir is the data directory. The member's own files may be in a subdirectory: see part.Setup.MemberDir.
	Dir           string
	WALDir        string // --wal-dir
	PlaceholderDB bool   // member/snap/db exists
	UnsafeNoFsync bool   `shared:"unsafe-no-fsync"`

	// These say how a server finds its cluster.
	InitialCluster   []Member // by default this server alone; an ID of zero is derived
	InitialClusterID uint64   // zero: derived from the members' IDs
	Token            string   // distinguishes clusters whose members have the same addresses
	Existing         bool     // this server was added to the cluster that InitialCluster lists
	JoinEndpoints    []string // client addresses of a cluster that is to add this server
	// UnsafeBootstrap means that a bootstrap needs neither all of InitialCluster nor an empty archive.
	UnsafeBootstrap bool

	AutoReplace    bool
	ForceNew       bool // --force-new-cluster
	LeaderPriority uint8
	Replica        bool
	NoAutoReroute  bool
	Moved          bool // dial the addresses in Identity.Members instead of those that the cluster has recorded

	ListenClients       []string // host:port, or a URL, as in the next two
	ListenHTTP          []string // only health checks and /metrics
	ListenClientHTTP    []string // HTTP but not gRPC
	AdvertiseClientURLs []string // empty: those of the listeners; see part.Setup.ClientURLs
	NoGateway           bool
	CORS                []string
	HostWhitelist       []string

	ListenPeer     string // host:port or unix://PATH; by default that of the first peer URL
	ListenPeerAlso []string
	PeerURLs       []string
	AdvertisePeer  string // by default the address of the first peer URL
	// PlainPeerURLs means that the member listens only on http:// peer URLs, and has Deps.PeerTLS only for peers that
	// have changed to https://.
	PlainPeerURLs bool

	HeartbeatInterval time.Duration `shared:"heartbeat-interval"`
	ElectionTimeout   time.Duration `shared:"election-timeout"`
	// Timeout is how long a request may wait for the cluster. Only tests set it: its default is etcd's.
	Timeout            time.Duration
	ShutdownQuorumWait time.Duration // --shutdown-quorum-wait
	ClockDrift         float64       `shared:"clock-drift"`

	MaxTxnOps            int `shared:"max-txn-ops"`
	MaxRequestBytes      int `shared:"max-request-bytes"`
	MaxLearners          int `shared:"max-learners"`
	MaxConcurrentStreams uint32
	MemoryBytes          int64
	OutsideBytes         int64 // the part of MemoryBytes that is used outside the Go heap
	StoreCacheBytes      int64 // of the cache in front of Pebble
	QuotaBackendBytes    int64 `shared:"quota-backend-bytes"`
	// UncappedRequestBytes is --max-request-bytes, also above MaxRequestBytesLimit, for an application's services.
	UncappedRequestBytes int

	// A negative value disables one of these limits, and likewise ScrubInterval, KeepAliveInterval and the quota.
	MaxClientConnections, MaxClientStreams, MaxClientWatches, MaxClientRequestRate int
	MaxClientResponseBytes                                                         int64

	CompactionPeriod                               time.Duration
	CompactionRevisions                            int64
	CorruptCheckInterval, CompactHashCheckInterval time.Duration
	InitialCorruptCheck                            bool
	ScrubInterval                                  time.Duration

	WatchProgressInterval time.Duration `shared:"watch-progress-notify-interval"`
	KeepAliveMinTime      time.Duration `shared:"grpc-keepalive-min-time"`
	KeepAliveInterval     time.Duration
	KeepAliveTimeout      time.Duration

	AuthToken      string
	AuthTokenTTL   time.Duration
	BcryptCost     int  `shared:"bcrypt-cost"`
	ClientCertAuth bool `shared:"client-cert-auth"`
	AuthOpenCalls  []string

	AuditLog      string
	AuditCalls    []string
	AuditLogBytes int64

	SlowRequest  time.Duration
	Pprof        bool
	BasicMetrics bool
	LogLevel     slog.Level // --log-level, like the next two; they are unused if the application has a logger
	LogFormat    string
	LogOutputs   []string

	isAloneByDefault bool // see IsAloneByDefault
}

// RTT returns the round trip from which the deadlines between members follow.
func (s *Settings) RTT() rtt.Estimate { return rtt.Assume(s.ElectionTimeout) }
