package server

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/server/config/loader"
	"github.com/balsa-raft/balsa/internal/server/config/settings"
)

// BcryptCostMin is the lowest Config.BcryptCost. It makes the logins of a test fast.
const BcryptCostMin = settings.BcryptCostMin

// Member is an entry of the initial membership. Its peers use the first of its URLs.
type Member struct {
	ID       uint64
	Name     string
	PeerURLs []string // http://HOST:PORT or unix://PATH; the only member of a cluster may have port 0
}

// Config configures one member. ID, Members, and either Dir or InMemory are required. The zero value of every other
// field selects its default. docs/reference/settings.md describes the settings that the comments name.
type Config struct {
	// Dir is the data directory.
	Dir string
	// InMemory, for tests, discards all data when the server stops. Until then it is in a temporary directory, and is
	// not synced to disk.
	InMemory bool

	// ID is the member ID, one of those in Members. MemberID derives one as etcd does.
	ID uint64
	// Members is the initial membership, and must be the same on every member. The first start needs all of them.
	Members []Member
	// ClusterID is the initial cluster ID; by default the result of the function ClusterID. Clients see a different ID
	// that is derived from it.
	ClusterID uint64

	// ListenClients are the addresses on which to serve clients: host:port, or a URL with the scheme http or unix.
	// Without any, the member has no client port.
	ListenClients []string
	// ListenHTTP are addresses that serve only health checks and /metrics, in the same format.
	ListenHTTP []string
	// ListenPeer is the address on which to listen for peers; by default that of the member's first peer URL.
	ListenPeer string

	Name                  string        // name
	AdvertiseClientURLs   []string      // advertise-client-urls
	UnsafeNoFsync         bool          // unsafe-no-fsync
	HeartbeatInterval     time.Duration // heartbeat-interval
	ElectionTimeout       time.Duration // election-timeout
	MaxTxnOps             int           // max-txn-ops
	MaxRequestBytes       int           // max-request-bytes
	MaxLearners           int           // max-learners
	QuotaBackendBytes     int64         // quota-backend-bytes
	CompactionPeriod      time.Duration // auto-compaction-retention, in the mode periodic
	CompactionRevisions   int64         // auto-compaction-retention, in the mode revision
	WatchProgressInterval time.Duration // watch-progress-notify-interval
	AuthToken             string        // auth-token
	AuthTokenTTL          time.Duration // auth-token-ttl
	BcryptCost            int           // bcrypt-cost
	Pprof                 bool          // enable-pprof

	// Logger receives the server's log; slog.Default by default.
	Logger *slog.Logger
}

// check rejects what the flags cannot express. Package loader checks the rest.
func (c Config) check() error {
	switch {
	case c.InMemory && c.Dir != "":
		return errors.New("server: Config.InMemory excludes Config.Dir: leave one of them unset")
	case !c.InMemory && c.Dir == "":
		return errors.New("server: Config.Dir is empty: set a data directory, or set Config.InMemory")
	case len(c.self().PeerURLs) == 0:
		return fmt.Errorf("server: Config.Members has no peer URL for this member's ID %x: add one", c.ID)
	case c.CompactionPeriod != 0 && c.CompactionRevisions != 0:
		return errors.New("server: Config.CompactionPeriod excludes CompactionRevisions: leave one of them unset")
	}
	return nil
}

// self returns this member's entry in Members, or a zero one.
func (c Config) self() Member {
	i := slices.IndexFunc(c.Members, func(m Member) bool { return m.ID == c.ID })
	if i < 0 {
		return Member{}
	}
	return c.Members[i]
}

// flags returns the settings of "balsa server" for a checked Config.
func (c Config) flags() map[string]string {
	flags := map[string]string{"listen-client-urls": urlList(c.ListenClients...)} // empty: no client port
	set(flags, "name", cmp.Or(c.Name, c.self().Name))
	set(flags, "data-dir", c.Dir)
	set(flags, "unsafe-no-fsync", c.UnsafeNoFsync)
	set(flags, "listen-metrics-urls", urlList(c.ListenHTTP...))
	set(flags, "advertise-client-urls", strings.Join(c.AdvertiseClientURLs, ","))
	set(flags, "heartbeat-interval", c.HeartbeatInterval)
	set(flags, "election-timeout", c.ElectionTimeout)
	set(flags, "max-txn-ops", c.MaxTxnOps)
	set(flags, "max-request-bytes", c.MaxRequestBytes)
	set(flags, "max-learners", c.MaxLearners)
	set(flags, "quota-backend-bytes", c.QuotaBackendBytes)
	set(flags, "watch-progress-notify-interval", c.WatchProgressInterval)
	set(flags, "auth-token", c.AuthToken)
	set(flags, "auth-token-ttl", c.AuthTokenTTL)
	set(flags, "bcrypt-cost", c.BcryptCost)
	set(flags, "enable-pprof", c.Pprof)
	set(flags, "auto-compaction-retention", c.CompactionPeriod)
	if c.CompactionRevisions != 0 {
		set(flags, "auto-compaction-mode", "revision")
		set(flags, "auto-compaction-retention", c.CompactionRevisions)
	}

	peerURLs := c.self().PeerURLs
	listenPeer := cmp.Or(c.ListenPeer, endpoint.AddressOf(peerURLs[0]))
	choosesPort := c.InMemory && len(c.Members) == 1 && c.ListenPeer == "" && transport.AnyPort(listenPeer)
	if !choosesPort { // see embedded.StartTemporary
		set(flags, "listen-peer-urls", urlList(listenPeer))
		set(flags, "initial-advertise-peer-urls", strings.Join(peerURLs, ","))
	}
	return flags
}

// set leaves a flag unset for a zero value, so that it has its default.
func set[T comparable](flags map[string]string, name string, value T) {
	var zero T
	if value != zero {
		flags[name] = fmt.Sprint(value)
	}
}

// urlList returns the value of a flag for addresses that may lack the scheme.
func urlList(addresses ...string) string {
	var urls []string
	for _, address := range addresses {
		if !strings.Contains(address, "://") {
			address = "http://" + address
		}
		urls = append(urls, address)
	}
	return strings.Join(urls, ",")
}

// setMembers adds the initial membership. No flag has its IDs: "balsa server" derives them from the peer URLs.
func (c Config) setMembers(s *loader.Server) error {
	s.InitialClusterID = c.ClusterID
	for _, m := range c.Members {
		if m.ID == c.ID {
			m.Name, m.PeerURLs = s.Name, s.PeerURLs
		} else if m.Name == s.Name { // a server finds its own entry by name
			return fmt.Errorf("server: Config.Members has two members called %q: give each its own name", m.Name)
		}
		s.InitialCluster = append(s.InitialCluster, settings.Member(m))
	}
	return nil
}
