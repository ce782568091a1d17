// Package settings reads the settings of "balsa server" from flags, the environment and a configuration file, and
// validates them. One table defines all settings, their help and docs/reference/settings.md.
package settings

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/logging"
	"github.com/balsa-raft/balsa/server"
)

// Setting is a row of the table. Its flag is --name, its variables are BALSA_NAME and ETCD_NAME, and its key in a
// file is name.
type Setting struct {
	Name  string
	value string // the default
	usage string
	kind  kind
	words []string // the values to choose from, if they are limited
	apply func(c *Server, value string) error
}

// group is a part of the table, as help and manual show it.
type group struct {
	title    string
	settings []Setting
}

// groups is the table of the settings of "balsa server". They are applied in this order.
var groups = []group{
	{"This member", []Setting{
		textSetting("name", "default", "this member's name", func(c *Server) *string { return &c.Config.Name }),
		textSetting("data-dir", "", "its data folder (default NAME.balsa)",
			func(c *Server) *string { return &c.Config.Dir }),
		wordSetting("store", "disk", "where it keeps the keys: on disk, or in memory", []string{"disk", "memory"},
			func(c *Server) *string { return &c.store }),
	}},
	{"Addresses", []Setting{
		urlsSetting("listen-client-urls", "http://localhost:2379", "where to answer clients",
			func(c *Server) *[]string { return &c.listenClient }),
		urlsSetting("advertise-client-urls", "", "where clients reach it (default: as they are answered)",
			func(c *Server) *[]string { return &c.advertise }),
		{"listen-peer-urls", "http://localhost:2380", "where to answer the other members", kindURLs, nil,
			func(c *Server, v string) (err error) {
				c.listenPeer, err = parseURLs(v)
				return err
			}},
		{"initial-advertise-peer-urls", "http://localhost:2380", "where the other members reach it", kindURLs, nil,
			func(c *Server, v string) (err error) {
				c.PeerURLs, err = client.ParsePeerURLs(v)
				return err
			}},
		urlsSetting("listen-metrics-urls", "", "where to serve /metrics and the health checks as well",
			func(c *Server) *[]string { return &c.listenMetrics }),
		urlsSetting("listen-client-http-urls", "", "where to serve HTTP as well; /debug/ is then served only there",
			func(c *Server) *[]string { return &c.clientHTTP }),
	}},
	clientTLS, peerTLS, commonTLS,
	{"Calls over HTTP", []Setting{
		{"enable-grpc-gateway", "true", "answer calls in JSON over HTTP, below /v3/", kindBool, nil,
			func(c *Server, v string) error {
				c.Config.NoGateway = v == "false"
				return nil
			}},
		{"cors", "", "sites whose pages may make them, as in https://ui.example (default: all)", kindList, nil,
			applyCORS},
		{"host-whitelist", "", "hosts that HTTP requests may name, so that no site has its own name lead here " +
			"(default: all)", kindList, nil, applyHosts},
		webUISetting,
	}},
	{"The cluster", []Setting{
		{"initial-cluster", "", "its first members, as NAME=URL,NAME=URL (default: this one); later, places to look " +
			"for them", kindList, nil,
			func(c *Server, v string) error {
				c.clusterText = v
				return nil
			}},
		textSetting("initial-cluster-token", "etcd-cluster", "what tells this cluster from others",
			func(c *Server) *string { return &c.token }),
		wordSetting("initial-cluster-state", "new", "new, or existing for a member that joins",
			[]string{"new", "existing"}, func(c *Server) *string { return &c.state }),
		{"join", "", "servers of a cluster to join, as clients reach them; adds this one unless it is a member",
			kindURLs, nil, applyJoin},
		boolSetting("force-new-cluster", "go on alone with this data folder, as a new cluster: when most members are "+
			"lost for good", func(c *Server) *bool { return &c.ForceNew }),
	}},
	{"Times and limits", []Setting{
		timeSetting("heartbeat-interval", "100", "how often a leader speaks", kindMilliseconds,
			func(c *Server) *time.Duration { return &c.Config.HeartbeatInterval }),
		timeSetting("election-timeout", "1000", "how long to wait for a leader before an election", kindMilliseconds,
			func(c *Server) *time.Duration { return &c.Config.ElectionTimeout }),
		{"clock-drift", "0.1%", "by how much clocks may differ in speed, for leases: they last longer by that",
			kindText, nil, applyClockDrift},
		{"memory", "100%", "how much memory the server may take: a size, or a share of what its control group or the " +
			"machine has; near it, calls are refused", kindSizeOrPercent, nil, applyMemory},
		{"store-cache-bytes", "0", "how much of it is for keys that are on disk; 0: an eighth, at most 256 MiB",
			kindBytes, nil, applyStoreCache},
		{"quota-backend-bytes", "0", "how large the store may grow; 0: as its disk allows, or with --store memory " +
			"2/3 of the memory; negative: no limit", kindBytes, nil, applyQuota},
		{"max-txn-ops", "128", "how many operations a transaction may have", kindNumber, nil,
			func(c *Server, v string) error {
				n, err := count(v, 1<<20)
				c.Config.MaxTxnOps = int(n)
				return err
			}},
		{"max-request-bytes", "1572864", "how large a write may be", kindBytes, nil, applyMaxRequestBytes},
		{"max-learners", "1", "how many learners there may be, as far as they are added here", kindNumber, nil,
			applyMaxLearners},
		{"max-concurrent-streams", "4294967295", "how many calls one connection may have open", kindNumber, nil,
			func(c *Server, v string) error {
				n, err := count(v, math.MaxUint32)
				c.Config.MaxConcurrentStreams = uint32(n)
				return err
			}},
		timeSetting("watch-progress-notify-interval", "10m0s",
			"how often quiet watches are told how far they are, if they ask for it", kindDuration,
			func(c *Server) *time.Duration { return &c.Config.WatchProgressInterval }),
		timeSetting("grpc-keepalive-min-time", "5s", "how often a client may ping", kindDuration,
			func(c *Server) *time.Duration { return &c.Config.KeepAliveMinTime }),
		{"grpc-keepalive-interval", "2h", "how often to ping a silent client; 0: never", kindDuration, nil,
			func(c *Server, v string) (err error) {
				if c.Config.KeepAliveInterval, err = time.ParseDuration(v); c.Config.KeepAliveInterval == 0 {
					c.Config.KeepAliveInterval = -1
				}
				return err
			}},
		timeSetting("grpc-keepalive-timeout", "20s", "how long to wait for its answer", kindDuration,
			func(c *Server) *time.Duration { return &c.Config.KeepAliveTimeout }),
	}},
	authentication,
	clientLimits,
	maintenance,
	auditLog,
	{"Log and profiles", []Setting{
		{"log-level", "info", "debug, info, warn or error", kindWord, []string{"debug", "info", "warn", "error"},
			func(c *Server, v string) (err error) {
				c.LogLevel, err = logging.ParseLevel(v)
				return err
			}},
		wordSetting("log-format", "json", "json or console", []string{"json", "console"},
			func(c *Server) *string { return &c.LogFormat }),
		{"log-outputs", "default", "stderr, stdout, systemd/journal, or files; several with commas between", kindList,
			nil, func(c *Server, v string) error {
				c.LogOutputs = strings.Split(v, ",")
				return nil
			}},
		timeSetting("warning-unary-request-duration", "300ms", "what takes longer is logged as a slow request",
			kindDuration,
			func(c *Server) *time.Duration { return &c.Config.SlowRequest }),
		{"metrics", "extensive", "extensive, or basic, which leaves out how long calls take, by method", kindWord,
			[]string{"basic", "extensive"}, func(c *Server, v string) error {
				if v != "basic" && v != "extensive" {
					return errors.New("must be basic or extensive")
				}
				c.Config.BasicMetrics = v == "basic"
				return nil
			}},
		boolSetting("enable-pprof", "serve Go's profiles on /debug/pprof/",
			func(c *Server) *bool { return &c.Config.Pprof }),
	}},
}

// All are the rows of the table.
var All = func() (all []Setting) {
	for _, g := range groups {
		all = append(all, g.settings...)
	}
	return all
}()

func textSetting(name, value, usage string, to func(*Server) *string) Setting {
	return Setting{name, value, usage, kindText, nil, func(c *Server, v string) error {
		*to(c) = v
		return nil
	}}
}

func wordSetting(name, value, usage string, words []string, to func(*Server) *string) Setting {
	return Setting{name, value, usage, kindWord, words, func(c *Server, v string) error {
		if !slices.Contains(words, v) {
			return errors.New("must be " + strings.Join(words, " or "))
		}
		*to(c) = v
		return nil
	}}
}

func urlsSetting(name, value, usage string, to func(*Server) *[]string) Setting {
	return Setting{name, value, usage, kindURLs, nil, func(c *Server, v string) (err error) {
		if v != "" {
			*to(c), err = parseURLs(v)
		}
		return err
	}}
}

func boolSetting(name, usage string, to func(*Server) *bool) Setting {
	return Setting{name, "false", usage, kindBool, nil, func(c *Server, v string) error {
		*to(c) = v == "true"
		return nil
	}}
}

func timeSetting(name, value, usage string, k kind, to func(*Server) *time.Duration) Setting {
	return Setting{name, value, usage, k, nil, func(c *Server, v string) (err error) {
		*to(c), err = time.ParseDuration(v)
		return err
	}}
}

func applyJoin(c *Server, v string) error {
	if v == "" {
		return nil
	}
	for e := range strings.SplitSeq(v, ",") {
		address, err := client.NormalizeEndpoint(e)
		if err != nil {
			return fmt.Errorf("contains %w", err)
		}
		c.join = append(c.join, address)
	}
	return nil
}

// memoryMin is less than any server can work with. Who writes 512 means MiB.
const memoryMin = 64 << 20

// applyMemory accepts what parseShare returns.
func applyMemory(c *Server, v string) error {
	there := server.AvailableMemory()
	if share, ok := strings.CutSuffix(v, "%"); ok {
		percent, err := strconv.ParseFloat(share, 64)
		if err != nil || !(percent > 0 && percent <= 100) {
			return errors.New("must be more than 0% and at most 100%, as in 50%")
		}
		c.Config.MemoryBytes = int64(float64(there) * percent / 100)
		return nil
	}
	n, err := count(v, math.MaxInt64)
	switch {
	case err != nil:
		return err
	case n < memoryMin:
		return fmt.Errorf("is less than a server needs, which is %d MiB: write a size with its unit, as in 2GiB",
			memoryMin>>20)
	case int64(n) > there:
		c.notes = append(c.notes, fmt.Sprintf("--memory %d is more than this process may use, which is %d: the system "+
			"may kill it before it refuses calls", n, there))
	}
	c.Config.MemoryBytes = int64(n)
	return nil
}

func applyQuota(c *Server, v string) error {
	if strings.HasPrefix(v, "-") { // to etcd a negative number means no limit
		c.Config.QuotaBackendBytes = -1
		return nil
	}
	n, err := count(v, math.MaxInt64)
	c.Config.QuotaBackendBytes = int64(n)
	return err
}

func applyStoreCache(c *Server, v string) error {
	n, err := count(v, math.MaxInt64)
	c.storeCache = int64(n)
	return err
}

func applyMaxRequestBytes(c *Server, v string) error {
	n, err := count(v, math.MaxInt64)
	if n > server.MaxRequestBytesLimit {
		return fmt.Errorf("is more than %d (%d MiB), which is what members can send each other at once",
			server.MaxRequestBytesLimit, server.MaxRequestBytesLimit>>20)
	}
	c.Config.MaxRequestBytes = int(n)
	return err
}

// applyClockDrift accepts 0.1% and 0.001.
func applyClockDrift(c *Server, v string) error {
	number, percent := strings.CutSuffix(strings.TrimSpace(v), "%")
	drift, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if percent {
		drift /= 100
	}
	if err != nil || !(drift > 0 && drift <= 1) {
		return errors.New("must be more than 0% and at most 100%, as in 0.1%")
	}
	c.Config.ClockDrift = drift
	return nil
}

func applyMaxLearners(c *Server, v string) error {
	n, err := count(v, 1<<10)
	if n == 0 && err == nil {
		return errors.New("must not be 0")
	}
	c.Config.MaxLearners = int(n)
	return err
}

// applyCORS accepts origins as browsers send them.
func applyCORS(c *Server, v string) error {
	for _, origin := range items(v) {
		u, err := url.Parse(origin)
		if origin != "*" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" ||
			strings.Trim(u.Path, "/") != "") {
			return fmt.Errorf("contains %q: write http://HOST, https://HOST:PORT or *", origin)
		}
		c.Config.CORS = append(c.Config.CORS, origin)
	}
	return nil
}

func applyHosts(c *Server, v string) error {
	for _, host := range items(v) {
		if strings.Contains(host, "/") {
			return fmt.Errorf("contains %q: write the name or the address of a host alone", host)
		}
		c.Config.HostWhitelist = append(c.Config.HostWhitelist, host)
	}
	return nil
}

// items returns the items of a list that parseList has parsed.
func items(v string) []string {
	if v == "" {
		return nil
	}
	return strings.Split(v, ",")
}

func count(value string, most uint64) (uint64, error) {
	n, err := strconv.ParseUint(value, 10, 64)
	if err != nil || n > most {
		return 0, fmt.Errorf("is no number between 0 and %d", most)
	}
	return n, nil
}

// Server is what the settings of "balsa server" say.
type Server struct {
	Config         server.Config
	store          string   // where the keys are
	storeCache     int64    // bytes; 0: see storeMemory
	listenClient   []string // URLs, as in the next fields
	listenPeer     []string
	advertise      []string
	clientHTTP     []string
	listenMetrics  []string
	PeerURLs       []string
	page           string          // off, read or edit
	clusterText    string          // --initial-cluster
	Cluster        []server.Member // the members that clusterText names
	token, state   string
	join           []string    // host:port of servers of a cluster to join
	client, peer   tlsSettings // TLS with clients, and between members
	tlsMin, tlsMax uint16
	cipherSuites   []uint16
	selfSigned     time.Duration // how long certificates of --auto-tls are good for
	joinTLS        func(host string) *tls.Config
	joinUser       *client.Login // who this server is for them
	ForceNew       bool          // make the data folder a new cluster: see forceNewCluster
	LogLevel       slog.Level
	LogFormat      string
	LogOutputs     []string

	etcdDirs         etcdDirs
	compactionMode   string
	compactHashCheck time.Duration // how often, if CompactHashCheck is on
	notes            []string      // warnings about settings that are allowed
}
