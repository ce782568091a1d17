package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/audit"
	"github.com/balsa-raft/balsa/server/internal/auditing"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/clientlimit"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/listener"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	"github.com/balsa-raft/balsa/server/internal/resources"
	"golang.org/x/crypto/bcrypt"
)

// These are the limits of etcd and of its gRPC server.
const (
	maxTxnOpsDefault       = 128
	maxRequestBytesDefault = 3 << 19 // 1.5 MiB
	maxLearnersDefault     = 1
	clockDriftDefault      = 0.001
	slowRequestDefault     = 300 * time.Millisecond
)

// MaxRequestBytesLimit is the highest value of Config.MaxRequestBytes. Messages between members are bounded, and a
// request may take up to twice its bytes there.
const MaxRequestBytesLimit = 24 << 20

// These are the least and the highest value of Config.BcryptCost.
const (
	BcryptCostMin = bcrypt.MinCost
	BcryptCostMax = bcrypt.MaxCost
)

// Member is one server of the cluster as it first starts.
type Member struct {
	ID       uint64
	Name     string
	PeerURLs []string // see PeerURL; https:// and unixs:// need Config.PeerTLS; peers use the first
}

// Config describes one member. Name, Dir, ID, ListenClients and either Members or Join are required. The zero
// value of every other field is a good default.
type Config struct {
	// Name is this member's name for people.
	Name string
	// Dir is this member's data folder.
	Dir string
	// ID is this member's id. It is one of the ids in Members or, with Join, the id under which this member was
	// added. MemberID and NewMemberID make ids as etcd does.
	ID uint64
	// Members is the cluster as it first starts, the same on every member. ClusterID is its id; the function
	// ClusterID makes it as etcd does. (Clients see another id, Status.Cluster, which balsa makes from it.)
	Members   []Member
	ClusterID uint64
	// Join is set instead of Members if this member joins a cluster that exists. It is the cluster's id as clients
	// see it.
	Join uint64

	// Moved: the members are reached at their addresses in Members, whatever addresses the cluster has recorded.
	Moved bool

	// ListenClients are the addresses to answer clients on: host:port, or a URL that begins with http, https, unix or
	// unixs. So are the addresses in the next fields.
	ListenClients []string
	// ListenHTTP are addresses that answer only probes such as /health and /metrics, and no calls;
	// none by default.
	ListenHTTP []string
	// ListenClientHTTP are further addresses for clients, with HTTP but without gRPC; none by default. If there are
	// any, only they serve /debug/.
	ListenClientHTTP []string
	// ClientTLS has the certificate for the addresses with TLS, and says whose certificates clients need. Package certs
	// makes it from files.
	ClientTLS *tls.Config
	// Certificates return what this member shows to others, by side: "client" and "peer". Metrics and the log say when
	// they end. Nothing else depends on them.
	Certificates map[string]func() []*x509.Certificate
	// Page returns what answers over HTTP where nothing else does: pages for people, who use a browser. It is given the
	// calls below /v3/, also with NoGateway. With a Page, pages of other sites can make calls only if CORS names them.
	// By default there is none.
	Page func(calls http.Handler) http.Handler
	// NoGateway: clients cannot make calls over HTTP.
	NoGateway bool
	// CORS are the origins, as in https://ui.example:8443, whose pages may make calls over HTTP; all by default,
	// or with "*".
	CORS []string
	// HostWhitelist are the hosts that requests over HTTP, without TLS, may name; all by default, or with "*".
	HostWhitelist []string
	// AdvertiseClientURLs are the URLs at which clients reach this member; by default those of ListenClients.
	AdvertiseClientURLs []string
	// ListenPeer is the address (host:port) on which this member answers peers; by default that of its first peer
	// URL. Required with Join. ListenPeerAlso are further ones. A Unix socket is unix://PATH, also with TLS.
	ListenPeer     string
	ListenPeerAlso []string
	// PeerURLs are where peers reach this member, if that is not what Members says. They may change at each start.
	PeerURLs []string
	// AdvertisePeer is the address (host:port) at which peers reach this member; by default that of its first peer
	// URL, or ListenPeer.
	AdvertisePeer string
	// PeerTLS is balsa.Config.TLS. It secures all that servers of the cluster say to each other.
	PeerTLS *balsa.TLS
	// Seek, if it is set, returns addresses at which other members may be found: see balsa.Config.Seek.
	Seek func(ctx context.Context) []string

	// OpenStore opens the disk on which this member keeps its keys, which belongs to the server from then on; package
	// kv/disk has one. By default they are in memory. StoreCacheBytes is how much of them is in memory all the same;
	// 64 MiB by default.
	OpenStore       func() (kv.Disk, error)
	StoreCacheBytes int64

	// HeartbeatInterval and ElectionTimeout are balsa.Config's.
	HeartbeatInterval, ElectionTimeout time.Duration

	// ClockDrift is by how much the clocks of clients and members may differ in speed, for leases. As long as that
	// holds, no lease ends early by its client's clock. The default is 0.001, which is as much as operating
	// systems change the speed of a clock to set it right.
	ClockDrift float64

	// MaxTxnOps is how many operations a transaction may have; 128 by default.
	MaxTxnOps int
	// MaxRequestBytes is how large a write may be, encoded; 1.5 MiB by default, at most MaxRequestBytesLimit.
	MaxRequestBytes int
	// MaxLearners is how many learners the cluster may have. It counts for clients that add them at this member; 1
	// by default, as in etcd.
	MaxLearners int
	// MemoryBytes is how much memory the process may take. By default it is what its control group allows, or all that
	// the machine has. LimitMemory tells the garbage collector.
	MemoryBytes int64
	// OutsideBytes is the part of MemoryBytes that is taken outside of Go's heap, as by the cache of the store's disk.
	OutsideBytes int64
	// QuotaBackendBytes is how large the store may grow, in the bytes that it reports. By default a store on a disk may
	// fill it, and one in memory may take two thirds of MemoryBytes. If it is negative, there is no limit.
	QuotaBackendBytes int64
	// CompactionPeriod is how long old revisions are kept, and CompactionRevisions how many revisions are kept. At
	// most one of them may be set. By default only clients compact.
	CompactionPeriod    time.Duration
	CompactionRevisions int64
	// CorruptCheckInterval is how often a leader compares the current data of all members.
	// CompactHashCheckInterval is how often it compares the data at the last compaction. By default it does
	// neither.
	CorruptCheckInterval, CompactHashCheckInterval time.Duration
	// InitialCorruptCheck compares this member's data with the others' before it serves clients.
	InitialCorruptCheck bool
	// MaxConcurrentStreams is how many calls one connection may have open; unlimited by default.
	MaxConcurrentStreams uint32

	// These bound what one client may have of this member: connections, calls under way, watches, calls a second, and
	// bytes of answers that it has not read. A negative number is no bound. By default, a client may have 10,000
	// connections, 20,000 calls under way, 100,000 watches, 200,000 calls a second, and half of the memory that there
	// is for answers.
	MaxClientConnections, MaxClientStreams, MaxClientWatches, MaxClientRequestRate int
	MaxClientAnswerBytes                                                           int64

	// SlowRequest is the time after which a call counts as slow, and is logged; 300 ms by default.
	SlowRequest time.Duration

	// AuditLog is where calls of clients are logged, a line of JSON each: a file, or - for the standard output; by
	// default they are not. AuditCalls says which: AuditAll and the constants after it; writes and refusals by default.
	// AuditLogBytes is how much the file may take with older ones; 1 GiB by default.
	AuditLog      string
	AuditCalls    []string
	AuditLogBytes int64

	// WatchProgressInterval is how often a watcher without events is told its progress, if it asks for that; 10
	// minutes by default, at least 100 ms.
	WatchProgressInterval time.Duration

	// KeepAliveMinTime is the shortest time between two pings of a client; 5 s by default.
	KeepAliveMinTime time.Duration
	// KeepAliveInterval is after how much silence a client is pinged; 2 h by default. With a negative interval it
	// is never pinged. KeepAliveTimeout is how long it may take to answer before the connection is closed; 20 s by
	// default.
	KeepAliveInterval, KeepAliveTimeout time.Duration

	// AuthToken is how clients' tokens are signed: "simple", the default, with a key of the cluster, or as in
	// "jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m".
	AuthToken string
	// AuthTokenTTL is for how long a simple token counts after it was used; 5 minutes by default.
	AuthTokenTTL time.Duration
	// BcryptCost is how much work it is to check a password, from 4 to 31; 10 by default. One more is twice as much.
	BcryptCost int
	// ClientCertAuth: the common name in a client's certificate says which user the client is.
	ClientCertAuth bool

	// Pprof serves Go's profiles on /debug/pprof/ of the client port.
	Pprof bool
	// BasicMetrics leaves out of /metrics how long calls take, by method.
	BasicMetrics bool
	// Version is the program's own version, for /version and the metrics.
	Version string
	// Logger receives what operators should know; slog.Default by default.
	Logger *slog.Logger
	// Progress is balsa.Config's.
	Progress func(balsa.Progress)

	metrics *metrics.Metrics // made by withDefaults, as the others are
	disk    *resources.Disk
	signer  authn.Signer      // for AuthToken
	audit   *auditing.Auditor // made by Open; nil without an audit log
}

// withDefaults returns the configuration with every default filled in, or an error that names the wrong field.
func (c Config) withDefaults() (Config, error) {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	setDefault(&c.HeartbeatInterval, 100*time.Millisecond)
	setDefault(&c.ElectionTimeout, time.Second)
	setDefault(&c.ClockDrift, clockDriftDefault)
	setDefault(&c.StoreCacheBytes, 64<<20)
	setDefault(&c.MaxTxnOps, maxTxnOpsDefault)
	setDefault(&c.MaxRequestBytes, maxRequestBytesDefault)
	setDefault(&c.MaxLearners, maxLearnersDefault)
	setDefault(&c.MaxClientConnections, clientlimit.ConnectionsDefault)
	setDefault(&c.MaxClientStreams, clientlimit.StreamsDefault)
	setDefault(&c.MaxClientWatches, clientlimit.WatchesDefault)
	setDefault(&c.MaxClientRequestRate, clientlimit.RequestRateDefault)
	setDefault(&c.SlowRequest, slowRequestDefault)
	setDefault(&c.WatchProgressInterval, 10*time.Minute)
	c.WatchProgressInterval = max(c.WatchProgressInterval, 100*time.Millisecond)
	setDefault(&c.KeepAliveMinTime, 5*time.Second)
	setDefault(&c.KeepAliveInterval, 2*time.Hour)
	setDefault(&c.KeepAliveTimeout, 20*time.Second)
	setDefault(&c.AuthTokenTTL, 5*time.Minute)
	setDefault(&c.BcryptCost, bcrypt.DefaultCost)
	setDefault(&c.AuditLogBytes, auditBytesDefault)
	if c.AuditCalls == nil {
		c.AuditCalls = []string{AuditWrites, AuditRefusals}
	}
	c.metrics = metrics.New(!c.BasicMetrics)
	c.disk = resources.NewDisk(c.Dir)
	if c.Dir == "" {
		return c, errors.New("server: Config.Dir is empty: name a data folder")
	}
	if len(c.ListenClients) == 0 {
		return c, errors.New("server: Config.ListenClients is empty: name an address to answer clients on")
	}
	if c.MaxTxnOps < 0 || c.MaxRequestBytes < 0 || c.MaxLearners < 0 {
		return c, fmt.Errorf("server: Config.MaxTxnOps %d, MaxRequestBytes %d and MaxLearners %d must not be negative",
			c.MaxTxnOps, c.MaxRequestBytes, c.MaxLearners)
	}
	if c.BcryptCost < BcryptCostMin || c.BcryptCost > BcryptCostMax || c.AuthTokenTTL < 0 {
		return c, fmt.Errorf("server: Config.BcryptCost is %d, and must be between %d and %d; AuthTokenTTL is %v, and "+
			"must not be negative", c.BcryptCost, BcryptCostMin, BcryptCostMax, c.AuthTokenTTL)
	}
	var err error
	if c.signer, err = authn.NewSigner(c.AuthToken); err != nil {
		return c, fmt.Errorf("server: Config.AuthToken: %w", err)
	}
	if c.MemoryBytes < 0 {
		return c, fmt.Errorf("server: Config.MemoryBytes is %d, and must not be negative", c.MemoryBytes)
	}
	if !(c.ClockDrift >= 0 && c.ClockDrift <= 1) {
		return c, fmt.Errorf("server: Config.ClockDrift is %v: it must be between 0 and 1", c.ClockDrift)
	}
	if c.CompactionPeriod < 0 || c.CompactionRevisions < 0 || c.CompactionPeriod > 0 && c.CompactionRevisions > 0 {
		return c, fmt.Errorf("server: Config.CompactionPeriod is %v and CompactionRevisions %d: "+
			"one of them may be more than 0", c.CompactionPeriod, c.CompactionRevisions)
	}
	if err := c.checkAudit(); err != nil {
		return c, err
	}
	if c.MaxRequestBytes > MaxRequestBytesLimit {
		return c, fmt.Errorf("server: Config.MaxRequestBytes is %d, at most %d is possible",
			c.MaxRequestBytes, MaxRequestBytesLimit)
	}
	if err := c.checkPeerTLS(); err != nil {
		return c, err
	}
	if len(c.PeerURLs) > 0 {
		setDefault(&c.AdvertisePeer, etcdapi.PeerAddress(c.PeerURLs[0]))
	}
	if c.Join != 0 {
		return c, c.checkJoin()
	}
	self, ok := c.member(c.ID)
	if !ok {
		return c, fmt.Errorf("server: Config.Members does not contain this member's id %x", c.ID)
	}
	for _, m := range c.Members {
		if len(m.PeerURLs) == 0 || etcdapi.PeerAddress(m.PeerURLs[0]) == "" {
			return c, fmt.Errorf("server: member %x of Config.Members has peer URLs %q: "+
				"the first must be http://HOST:PORT", m.ID, m.PeerURLs)
		}
	}
	setDefault(&c.ListenPeer, etcdapi.PeerAddress(self.PeerURLs[0]))
	return c, nil
}

// checkPeerTLS returns an error if a URL promises TLS where all would be sent in the clear.
func (c Config) checkPeerTLS() error {
	urls := slices.Clone(c.PeerURLs)
	for _, m := range c.Members {
		urls = append(urls, m.PeerURLs...)
	}
	i := slices.IndexFunc(urls, func(u string) bool {
		return strings.HasPrefix(u, "https:") || strings.HasPrefix(u, "unixs:")
	})
	if c.PeerTLS == nil && i >= 0 {
		return fmt.Errorf("server: members are to speak TLS at %s, and Config.PeerTLS has no certificate for it",
			urls[i])
	}
	return nil
}

func (c Config) checkJoin() error {
	switch {
	case len(c.Members) > 0:
		return errors.New("server: Config.Members and Config.Join exclude each other: " +
			"a member that joins is told by the others who they are")
	case c.ID == 0:
		return errors.New("server: Config.ID is zero: a member that joins needs the id that it was added under")
	case c.ListenPeer == "":
		return errors.New("server: Config.ListenPeer is empty: " +
			"a member that joins needs to be told where to answer the others")
	}
	return nil
}

func setDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

func (c Config) member(id uint64) (Member, bool) {
	for _, m := range c.Members {
		if m.ID == id {
			return m, true
		}
	}
	return Member{}, false
}

// Cluster returns the cluster's id as clients see it, and as balsa.FolderOwner finds it in a data folder.
func (c Config) Cluster() uint64 {
	first := balsa.Config{ClusterID: c.ClusterID, Join: c.Join}
	for _, m := range c.Members {
		first.Members = append(first.Members, balsa.Member{ID: balsa.NodeID(m.ID)})
	}
	return first.Cluster()
}

// Founder returns the configuration of the member's replicated store when its cluster begins, for
// balsa.RestoreFolder.
func (c Config) Founder() balsa.Config {
	return balsa.Config{Dir: c.Dir, ID: balsa.NodeID(c.ID), ClusterID: c.ClusterID, Members: c.peers()}
}

// peers returns Members as package balsa wants them.
func (c Config) peers() []balsa.Member {
	var ms []balsa.Member
	for _, m := range c.Members {
		ms = append(ms, balsa.Member{ID: balsa.NodeID(m.ID), Address: etcdapi.PeerAddress(m.PeerURLs[0])})
	}
	return ms
}

// memberConfig returns the settings that the member needs. c has its defaults filled in.
func (c Config) memberConfig() member.Config {
	initial := map[uint64][]string{}
	for _, m := range c.Members {
		initial[m.ID] = m.PeerURLs
	}
	return member.Config{
		ID:                       c.ID,
		Name:                     c.Name,
		Dir:                      c.Dir,
		Version:                  c.Version,
		Logger:                   c.Logger,
		AdvertiseClientURLs:      c.AdvertiseClientURLs,
		PeerURLs:                 c.PeerURLs,
		AdvertisePeer:            c.AdvertisePeer,
		ListenPeer:               c.ListenPeer,
		PeerTLS:                  c.PeerTLS,
		Certificates:             c.Certificates,
		HeartbeatInterval:        c.HeartbeatInterval,
		ElectionTimeout:          c.ElectionTimeout,
		ClockDrift:               c.ClockDrift,
		MaxTxnOps:                c.MaxTxnOps,
		MaxRequestBytes:          c.MaxRequestBytes,
		MaxLearners:              c.MaxLearners,
		QuotaBackendBytes:        c.QuotaBackendBytes,
		CompactionPeriod:         c.CompactionPeriod,
		CompactionRevisions:      c.CompactionRevisions,
		CorruptCheckInterval:     c.CorruptCheckInterval,
		CompactHashCheckInterval: c.CompactHashCheckInterval,
		SlowRequest:              c.SlowRequest,
		WatchProgressInterval:    c.WatchProgressInterval,
		AuthTokenTTL:             c.AuthTokenTTL,
		BcryptCost:               c.BcryptCost,
		ClientCertAuth:           c.ClientCertAuth,
		Metrics:                  c.metrics,
		Disk:                     c.disk,
		Signer:                   c.signer,
		Audit:                    c.audit,
		InitialPeerURLs:          initial,
		OnDisk:                   c.OpenStore != nil,
		MemoryBytes:              c.memory(),
		GoMemoryBytes:            c.goMemory(),
		ClientLimits: clientlimit.Limits{
			clientlimit.Connections:   int64(c.MaxClientConnections),
			clientlimit.Streams:       int64(c.MaxClientStreams),
			clientlimit.Watches:       int64(c.MaxClientWatches),
			clientlimit.RequestRate:   int64(c.MaxClientRequestRate),
			clientlimit.ResponseBytes: c.MaxClientAnswerBytes,
		},
	}
}

func (c Config) access() *listener.AccessPolicy {
	return listener.NewAccessPolicy(c.CORS, c.HostWhitelist, c.Page != nil)
}

const auditBytesDefault = 1 << 30

func (c *Config) checkAudit() error {
	for _, kind := range c.AuditCalls {
		if !slices.Contains(AuditKinds(), kind) {
			return fmt.Errorf("server: Config.AuditCalls has %q: choose of %s", kind, strings.Join(AuditKinds(), ", "))
		}
	}
	if c.AuditLogBytes < audit.BytesMin {
		return fmt.Errorf("server: Config.AuditLogBytes is %d, and must be at least %d",
			c.AuditLogBytes, audit.BytesMin)
	}
	return nil
}

// progress tells the metrics and the configuration how far the node is.
func (c Config) progress(p balsa.Progress) {
	c.metrics.ObserveProgress(p)
	if c.Progress != nil {
		c.Progress(p)
	}
}

// seek returns further addresses at which the other members may be: all of their peer URLs, of which Raft knows
// one, and what config.Seek finds.
func (c Config) seek(st raftnode.Store) func(context.Context) []string {
	return func(ctx context.Context) (places []string) {
		for _, m := range st.Members() {
			if m.ID != c.ID {
				places = append(places, etcdapi.PeerAddresses(m.PeerURLs)...)
			}
		}
		for _, m := range c.Members {
			if m.ID != c.ID {
				places = append(places, etcdapi.PeerAddresses(m.PeerURLs)...)
			}
		}
		if c.Seek != nil {
			places = append(places, c.Seek(ctx)...)
		}
		slices.Sort(places)
		return slices.Compact(places)
	}
}
