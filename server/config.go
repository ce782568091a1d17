package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net/http"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/config/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// MaxRequestBytesLimit is the highest value of Config.MaxRequestBytes. Peer messages have a size limit, and a request
// may take up to twice its size in one.
const MaxRequestBytesLimit = settings.MaxRequestBytesLimit

// These are the minimum and the maximum of Config.BcryptCost.
const (
	BcryptCostMin = settings.BcryptCostMin
	BcryptCostMax = settings.BcryptCostMax
)

// Member is an entry of the initial membership. Its peers use the first of its URLs.
type Member struct {
	ID       uint64
	Name     string
	PeerURLs []string // http://HOST:PORT or unix://PATH; https:// and unixs:// need Config.PeerTLS
}

// Config configures one member. Name, ID, either Dir or InMemory, and either Members or Join are required. The zero
// value of every other field selects its default.
type Config struct {
	// Name is the member's human-readable name.
	Name string
	// ClusterName labels the cluster in the web UI and in diagnoses. It may change at any start.
	ClusterName string
	// Dir is the data directory.
	Dir string
	// InMemory keeps the WAL and the snapshots in memory too, for tests: all data is lost when the server stops. Dir
	// and OpenStore must not be set. Package etcdtest starts such a server.
	InMemory bool
	// UnsafeNoFsync skips every fsync of the WAL and the snapshots, for tests. A crash of the host can then lose
	// acknowledged writes and corrupt the data directory. A store on disk has its own option.
	UnsafeNoFsync bool
	// ID is the member ID: one of the IDs in Members or, with Join, the ID under which the member was added. MemberID
	// derives an ID as etcd does.
	ID uint64
	// Members is the initial membership, and must be the same on every member. ClusterID is the initial cluster ID,
	// which the function ClusterID derives as etcd does. Clients see a different ID that is derived from it: see
	// Cluster.
	Members   []Member
	ClusterID uint64
	// Join is set instead of Members to join an existing cluster. It is the cluster ID that clients see.
	Join uint64
	// AutoReplace is balsa.Config.AutoReplace. With OpenStore, Open itself replaces only a directory that is empty:
	// package embed replaces any.
	AutoReplace bool
	// LeaderPriority is recorded as this member's balsa.Member.Priority at each start. Zero keeps the recorded one.
	LeaderPriority uint8
	// Replica makes this member a replica if it is a learner: it serves all clients, and still does not vote. The
	// cluster records that role. A voter stays a voter.
	Replica bool
	// NoAutoReroute keeps this member from forwarding its clients' calls while it is degraded, and from transferring
	// leadership to a voter that is faster or better connected. It still reports its health and serves as a proxy, and
	// still transfers leadership on request, for a priority, or if its WAL stalls.
	NoAutoReroute bool

	// Moved makes this member dial the addresses in Members instead of those that the cluster has recorded.
	Moved bool

	// ListenClients are the addresses on which to serve clients: host:port, or a URL with the scheme http, https, unix
	// or unixs. Without any, the member has no client port. The next two fields use the same format.
	ListenClients []string
	// ListenHTTP are addresses that serve only health checks and /metrics; none by default.
	ListenHTTP []string
	// ListenClientHTTP are additional client addresses that serve HTTP but not gRPC; none by default. If there are
	// any, only they serve /debug/.
	ListenClientHTTP []string
	// ClientTLS is the TLS configuration of the client listeners, including the verification of client certificates.
	// Package certs builds it from files. Open fails if no listen address has TLS, if a plaintext address would bypass
	// required client certificates, or if those have no CA: see "Protective settings" in docs/reference/settings.md.
	ClientTLS *tls.Config
	// Certificates returns the certificates that this member presents, by side: "client" and "peer". They are used only
	// to report expiry in the metrics and the log.
	Certificates map[string]func() []*x509.Certificate
	// Page returns the handler of a web UI, which gets all HTTP paths that nothing else serves. Its argument is the
	// handler of /v3/, even with NoGateway. By default there is no web UI.
	Page func(calls http.Handler) http.Handler
	// NoGateway disables the JSON gateway under /v3/.
	NoGateway bool
	// CORS lists the origins, such as https://ui.example:8443, whose pages may send requests through a browser. By
	// default only the server's own pages may. With "*", all may.
	CORS []string
	// HostWhitelist lists the allowed Host headers of plaintext HTTP requests. By default, or with "*", all are,
	// except for browsers: they need an IP address, localhost, or a name in this list, the client URLs or CORS.
	HostWhitelist []string
	// AdvertiseClientURLs are the URLs at which clients reach this member; by default those of ListenClients.
	AdvertiseClientURLs []string
	// ListenPeer is the address (host:port) on which to listen for peers; by default that of the first peer URL. It is
	// required with Join. ListenPeerAlso are additional addresses. A Unix socket is unix://PATH, also with TLS.
	ListenPeer     string
	ListenPeerAlso []string
	// PeerURLs are the member's peer URLs, if they differ from those in Members. They may change at each start.
	PeerURLs []string
	// AdvertisePeer is the address (host:port) at which peers reach this member; by default that of its first peer
	// URL, or ListenPeer.
	AdvertisePeer string
	// PeerTLS secures all traffic between members: see balsa.Config.TLS.
	PeerTLS *balsa.TLS
	// PlainPeerURLs declares that this member listens only on http:// peer URLs, and has PeerTLS, with OrClear, only
	// for peers that have changed to https://. Like a member without PeerTLS, it then does not report itself as unsafe.
	PlainPeerURLs bool
	// Seek, if set, returns addresses at which to rediscover other members: see balsa.Config.Seek.
	Seek func(ctx context.Context) []string

	// OpenStore opens the on-disk storage engine, which the server then owns: see package internal/store/disk. By
	// default the keys are kept in memory. StoreCacheBytes is the size of the cache in front of the engine; by default
	// 64 MiB, or a quarter of MemoryBytes if that is less.
	OpenStore       func() (kv.Disk, error)
	StoreCacheBytes int64

	// Archive enables continuous backup: see balsa.Config.Archive. The default of its LogBytesMax is lower on a small
	// or nearly full disk.
	Archive *balsa.Archive

	// HeartbeatInterval and ElectionTimeout are Raft's timeouts; 100 ms and 1 s by default. See balsa.Config.
	HeartbeatInterval, ElectionTimeout time.Duration

	// ClockDrift is the largest relative difference in clock speed between clients and members. Within this bound no
	// lease expires early by its client's clock. The default is 0.001, which covers clock slewing by the operating
	// system.
	ClockDrift float64

	// MaxTxnOps is the maximum number of operations in a transaction; 128 by default.
	MaxTxnOps int
	// MaxRequestBytes is the maximum encoded size of a write; 1.5 MiB by default, at most MaxRequestBytesLimit.
	MaxRequestBytes int
	// MaxLearners is the maximum number of learners, checked when a client adds one through this member; 1 by default,
	// as in etcd.
	MaxLearners int
	// MemoryBytes is the memory limit of this member. The default is the cgroup limit, or else the host's memory. The
	// application's memory and that of other members do not count.
	MemoryBytes int64
	// OutsideBytes is the part of MemoryBytes that is used outside the Go heap, such as the storage engine's cache.
	OutsideBytes int64
	// QuotaBackendBytes is the maximum size of the store, as reported by Status. By default a store on disk may fill
	// the disk, and a store in memory may use two thirds of MemoryBytes. A negative value disables the quota.
	QuotaBackendBytes int64
	// CompactionPeriod is how long old revisions are kept, and CompactionRevisions how many revisions are kept. At
	// most one of them may be set. By default only clients compact.
	CompactionPeriod    time.Duration
	CompactionRevisions int64
	// CorruptCheckInterval is how often the leader compares the hashes of all members' current data.
	// CompactHashCheckInterval is how often it compares them at the last compacted revision. Both checks are off by
	// default.
	CorruptCheckInterval, CompactHashCheckInterval time.Duration
	// ScrubInterval is how often the member verifies the checksums of all its files; 24 hours by default. A negative
	// value disables the scrubber.
	ScrubInterval time.Duration
	// InitialCorruptCheck compares this member's data with the others' before it serves clients.
	InitialCorruptCheck bool
	// MaxConcurrentStreams is the maximum number of concurrent gRPC calls per connection; unlimited by default.
	MaxConcurrentStreams uint32

	// These are the per-client limits at this member: connections (10,000 by default), calls in flight (20,000),
	// watches (100,000), requests per second (200,000), and bytes of unread responses (only the memory limit).
	// A negative value disables a limit.
	MaxClientConnections, MaxClientStreams, MaxClientWatches, MaxClientRequestRate int
	MaxClientAnswerBytes                                                           int64

	// SlowRequest is the latency above which a call is logged as slow; 300 ms by default.
	SlowRequest time.Duration

	// AuditLog is the file to which client calls are logged as JSON lines, or - for standard output. By default there
	// is no audit log. AuditCalls selects the calls: "all", "writes", "refusals" or "admin"; by default writes and
	// refusals. AuditLogBytes limits the total size of the file and its rotated copies; 1 GiB by default.
	AuditLog      string
	AuditCalls    []string
	AuditLogBytes int64

	// WatchProgressInterval is the interval of progress notifications for idle watchers that request them; 10 minutes
	// by default, at least 100 ms.
	WatchProgressInterval time.Duration

	// KeepAliveMinTime is the shortest time between two pings of a client without TLS; 5 s by default.
	KeepAliveMinTime time.Duration
	// KeepAliveInterval is the idle time after which a client is pinged; 2 h by default. A negative value disables
	// pings. KeepAliveTimeout is how long to wait for the response before closing the connection; 20 s by default.
	KeepAliveInterval, KeepAliveTimeout time.Duration

	// AuthToken selects the token type: "simple", the default, signs with a key that the cluster stores. JWT is set as
	// "jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m".
	AuthToken string
	// AuthTokenTTL is how long a simple token stays valid after its last use; 5 minutes by default.
	AuthTokenTTL time.Duration
	// BcryptCost is the cost of password hashes, from 4 to 31; 10 by default. Each step doubles the CPU time.
	BcryptCost int
	// ClientCertAuth authenticates a client as the user named by the common name in its certificate.
	ClientCertAuth bool
	// AuthOpenCalls are the calls that any client may make while authentication is on, as in etcd before 3.6.9:
	// AlarmList, Compact, LeaseGrant, LeaseKeepAlive, LeaseLeases, LeaseTimeToLive, MemberList or Status. By default
	// there are none.
	AuthOpenCalls []string

	// Pprof serves Go's profiles on /debug/pprof/ of the client port.
	Pprof bool
	// BasicMetrics omits the per-method latency histograms from /metrics.
	BasicMetrics bool
	// Version is the version of the binary, reported by /version and the metrics.
	Version string
	// Logger receives the server's log; slog.Default by default. It is called as balsa.Config.Logger is.
	Logger *slog.Logger
	// Progress receives the progress of long operations: see balsa.Config.Progress.
	Progress func(balsa.Progress)
}

// Cluster returns the cluster ID that clients see, and that balsa.DataDirOwner reads from a data directory.
func (c Config) Cluster() uint64 {
	_, id, _ := settings.FromFields(c)
	return id.Cluster()
}

// Founder returns the initial member configuration, with which the Raft node bootstraps the cluster, for
// balsa.InitDataDir.
func (c Config) Founder() balsa.Config {
	s, id, _ := settings.FromFields(c)
	return s.BootstrapConfig(id)
}
