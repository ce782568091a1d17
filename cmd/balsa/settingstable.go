package main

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

	"github.com/balsa-raft/balsa/server"
)

// setting is a row of the table. Its flag is --name, its variables are BALSA_NAME and ETCD_NAME, and its key in a
// file is name.
type setting struct {
	name  string
	value string // the default
	usage string
	kind  kind
	words []string // the values to choose from, if they are limited
	apply func(c *serverSettings, value string) error
}

// group is a part of the table, as help and manual show it.
type group struct {
	title    string
	settings []setting
}

// groups is the table of the settings of "balsa server". They are applied in this order.
var groups = []group{
	{"This member", []setting{
		textSetting("name", "default", "this member's name", func(c *serverSettings) *string { return &c.config.Name }),
		textSetting("data-dir", "", "its data folder (default NAME.balsa)",
			func(c *serverSettings) *string { return &c.config.Dir }),
		wordSetting("store", "disk", "where it keeps the keys: on disk, or in memory", []string{"disk", "memory"},
			func(c *serverSettings) *string { return &c.store }),
	}},
	{"Addresses", []setting{
		urlsSetting("listen-client-urls", "http://localhost:2379", "where to answer clients",
			func(c *serverSettings) *[]string { return &c.listenClient }),
		urlsSetting("advertise-client-urls", "", "where clients reach it (default: as they are answered)",
			func(c *serverSettings) *[]string { return &c.advertise }),
		{"listen-peer-urls", "http://localhost:2380", "where to answer the other members", kindURLs, nil,
			func(c *serverSettings, v string) (err error) {
				c.listenPeer, err = parseURLs(v)
				return err
			}},
		{"initial-advertise-peer-urls", "http://localhost:2380", "where the other members reach it", kindURLs, nil,
			func(c *serverSettings, v string) (err error) {
				c.peerURLs, err = parsePeerURLs(v)
				return err
			}},
		urlsSetting("listen-metrics-urls", "", "where to serve /metrics and the health checks as well",
			func(c *serverSettings) *[]string { return &c.listenProbes }),
		urlsSetting("listen-client-http-urls", "", "where to serve HTTP as well; /debug/ is then served only there",
			func(c *serverSettings) *[]string { return &c.clientHTTP }),
	}},
	clientTLS, peerTLS, bothTLS,
	{"Calls over HTTP", []setting{
		{"enable-grpc-gateway", "true", "answer calls in JSON over HTTP, below /v3/", kindBool, nil,
			func(c *serverSettings, v string) error {
				c.config.NoGateway = v == "false"
				return nil
			}},
		{"cors", "", "sites whose pages may make them, as in https://ui.example (default: all)", kindList, nil,
			applyCORS},
		{"host-whitelist", "", "hosts that HTTP requests may name, so that no site has its own name lead here " +
			"(default: all)", kindList, nil, applyHosts},
		pageSetting,
	}},
	{"The cluster", []setting{
		{"initial-cluster", "", "its first members, as NAME=URL,NAME=URL (default: this one); later, places to look " +
			"for them", kindList, nil,
			func(c *serverSettings, v string) error {
				c.clusterText = v
				return nil
			}},
		textSetting("initial-cluster-token", "etcd-cluster", "what tells this cluster from others",
			func(c *serverSettings) *string { return &c.token }),
		wordSetting("initial-cluster-state", "new", "new, or existing for a member that joins",
			[]string{"new", "existing"}, func(c *serverSettings) *string { return &c.state }),
		{"join", "", "servers of a cluster to join, as clients reach them; adds this one unless it is a member",
			kindURLs, nil, applyJoin},
		boolSetting("force-new-cluster", "go on alone with this data folder, as a new cluster: when most members are "+
			"lost for good", func(c *serverSettings) *bool { return &c.forceNew }),
	}},
	{"Times and limits", []setting{
		timeSetting("heartbeat-interval", "100", "how often a leader speaks", kindMilliseconds,
			func(c *serverSettings) *time.Duration { return &c.config.HeartbeatInterval }),
		timeSetting("election-timeout", "1000", "how long to wait for a leader before an election", kindMilliseconds,
			func(c *serverSettings) *time.Duration { return &c.config.ElectionTimeout }),
		{"clock-drift", "0.1%", "by how much clocks may differ in speed, for leases: they last longer by that",
			kindText, nil, applyClockDrift},
		{"memory", "100%", "how much memory the server may take: a size, or a share of what its control group or the " +
			"machine has; near it, calls are refused", kindShare, nil, applyMemory},
		{"store-cache-bytes", "0", "how much of it is for keys that are on disk; 0: an eighth, at most 256 MiB",
			kindBytes, nil, applyStoreCache},
		{"quota-backend-bytes", "0", "how large the store may grow; 0: as its disk allows, or with --store memory " +
			"2/3 of the memory; negative: no limit", kindBytes, nil, applyQuota},
		{"max-txn-ops", "128", "how many operations a transaction may have", kindNumber, nil,
			func(c *serverSettings, v string) error {
				n, err := count(v, 1<<20)
				c.config.MaxTxnOps = int(n)
				return err
			}},
		{"max-request-bytes", "1572864", "how large a write may be", kindBytes, nil, applyMaxRequestBytes},
		{"max-learners", "1", "how many learners there may be, as far as they are added here", kindNumber, nil,
			applyMaxLearners},
		{"max-concurrent-streams", "4294967295", "how many calls one connection may have open", kindNumber, nil,
			func(c *serverSettings, v string) error {
				n, err := count(v, math.MaxUint32)
				c.config.MaxConcurrentStreams = uint32(n)
				return err
			}},
		timeSetting("watch-progress-notify-interval", "10m0s",
			"how often quiet watches are told how far they are, if they ask for it", kindDuration,
			func(c *serverSettings) *time.Duration { return &c.config.WatchProgressInterval }),
		timeSetting("grpc-keepalive-min-time", "5s", "how often a client may ping", kindDuration,
			func(c *serverSettings) *time.Duration { return &c.config.KeepAliveMinTime }),
		{"grpc-keepalive-interval", "2h", "how often to ping a silent client; 0: never", kindDuration, nil,
			func(c *serverSettings, v string) (err error) {
				if c.config.KeepAliveInterval, err = time.ParseDuration(v); c.config.KeepAliveInterval == 0 {
					c.config.KeepAliveInterval = -1
				}
				return err
			}},
		timeSetting("grpc-keepalive-timeout", "20s", "how long to wait for its answer", kindDuration,
			func(c *serverSettings) *time.Duration { return &c.config.KeepAliveTimeout }),
	}},
	logins,
	clientBounds,
	upkeep,
	auditLog,
	{"Log and profiles", []setting{
		{"log-level", "info", "debug, info, warn or error", kindWord, []string{"debug", "info", "warn", "error"},
			func(c *serverSettings, v string) (err error) {
				c.logLevel, err = parseLogLevel(v)
				return err
			}},
		wordSetting("log-format", "json", "json or console", []string{"json", "console"},
			func(c *serverSettings) *string { return &c.logFormat }),
		{"log-outputs", "default", "stderr, stdout, systemd/journal, or files; several with commas between", kindList,
			nil, func(c *serverSettings, v string) error {
				c.logOutputs = strings.Split(v, ",")
				return nil
			}},
		timeSetting("warning-unary-request-duration", "300ms", "what takes longer is logged as a slow request",
			kindDuration,
			func(c *serverSettings) *time.Duration { return &c.config.SlowRequest }),
		{"metrics", "extensive", "extensive, or basic, which leaves out how long calls take, by method", kindWord,
			[]string{"basic", "extensive"}, func(c *serverSettings, v string) error {
				if v != "basic" && v != "extensive" {
					return errors.New("must be basic or extensive")
				}
				c.config.BasicMetrics = v == "basic"
				return nil
			}},
		boolSetting("enable-pprof", "serve Go's profiles on /debug/pprof/",
			func(c *serverSettings) *bool { return &c.config.Pprof }),
	}},
}

// settings are the rows of the table.
var settings = func() (all []setting) {
	for _, g := range groups {
		all = append(all, g.settings...)
	}
	return all
}()

func textSetting(name, value, usage string, to func(*serverSettings) *string) setting {
	return setting{name, value, usage, kindText, nil, func(c *serverSettings, v string) error {
		*to(c) = v
		return nil
	}}
}

func wordSetting(name, value, usage string, words []string, to func(*serverSettings) *string) setting {
	return setting{name, value, usage, kindWord, words, func(c *serverSettings, v string) error {
		if !slices.Contains(words, v) {
			return errors.New("must be " + strings.Join(words, " or "))
		}
		*to(c) = v
		return nil
	}}
}

func urlsSetting(name, value, usage string, to func(*serverSettings) *[]string) setting {
	return setting{name, value, usage, kindURLs, nil, func(c *serverSettings, v string) (err error) {
		if v != "" {
			*to(c), err = parseURLs(v)
		}
		return err
	}}
}

func boolSetting(name, usage string, to func(*serverSettings) *bool) setting {
	return setting{name, "false", usage, kindBool, nil, func(c *serverSettings, v string) error {
		*to(c) = v == "true"
		return nil
	}}
}

func timeSetting(name, value, usage string, k kind, to func(*serverSettings) *time.Duration) setting {
	return setting{name, value, usage, k, nil, func(c *serverSettings, v string) (err error) {
		*to(c), err = time.ParseDuration(v)
		return err
	}}
}

func applyJoin(c *serverSettings, v string) error {
	if v == "" {
		return nil
	}
	for e := range strings.SplitSeq(v, ",") {
		address, err := endpointAddress(e)
		if err != nil {
			return fmt.Errorf("contains %w", err)
		}
		c.join = append(c.join, address)
	}
	return nil
}

// memoryLeast is less than any server can work with. Who writes 512 means MiB.
const memoryLeast = 64 << 20

// applyMemory accepts what parseShare returns.
func applyMemory(c *serverSettings, v string) error {
	there := server.AvailableMemory()
	if share, ok := strings.CutSuffix(v, "%"); ok {
		percent, err := strconv.ParseFloat(share, 64)
		if err != nil || !(percent > 0 && percent <= 100) {
			return errors.New("must be more than 0% and at most 100%, as in 50%")
		}
		c.config.MemoryBytes = int64(float64(there) * percent / 100)
		return nil
	}
	n, err := count(v, math.MaxInt64)
	switch {
	case err != nil:
		return err
	case n < memoryLeast:
		return fmt.Errorf("is less than a server needs, which is %d MiB: write a size with its unit, as in 2GiB",
			memoryLeast>>20)
	case int64(n) > there:
		c.notes = append(c.notes, fmt.Sprintf("--memory %d is more than this process may use, which is %d: the system "+
			"may kill it before it refuses calls", n, there))
	}
	c.config.MemoryBytes = int64(n)
	return nil
}

func applyQuota(c *serverSettings, v string) error {
	if strings.HasPrefix(v, "-") { // to etcd a negative number means no limit
		c.config.QuotaBackendBytes = -1
		return nil
	}
	n, err := count(v, math.MaxInt64)
	c.config.QuotaBackendBytes = int64(n)
	return err
}

func applyStoreCache(c *serverSettings, v string) error {
	n, err := count(v, math.MaxInt64)
	c.storeCache = int64(n)
	return err
}

func applyMaxRequestBytes(c *serverSettings, v string) error {
	n, err := count(v, math.MaxInt64)
	if n > server.MaxRequestBytesLimit {
		return fmt.Errorf("is more than %d (%d MiB), which is what members can send each other at once",
			server.MaxRequestBytesLimit, server.MaxRequestBytesLimit>>20)
	}
	c.config.MaxRequestBytes = int(n)
	return err
}

// applyClockDrift accepts 0.1% and 0.001.
func applyClockDrift(c *serverSettings, v string) error {
	number, percent := strings.CutSuffix(strings.TrimSpace(v), "%")
	drift, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if percent {
		drift /= 100
	}
	if err != nil || !(drift > 0 && drift <= 1) {
		return errors.New("must be more than 0% and at most 100%, as in 0.1%")
	}
	c.config.ClockDrift = drift
	return nil
}

func applyMaxLearners(c *serverSettings, v string) error {
	n, err := count(v, 1<<10)
	if n == 0 && err == nil {
		return errors.New("must not be 0")
	}
	c.config.MaxLearners = int(n)
	return err
}

// applyCORS accepts origins as browsers send them.
func applyCORS(c *serverSettings, v string) error {
	for _, origin := range items(v) {
		u, err := url.Parse(origin)
		if origin != "*" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" ||
			strings.Trim(u.Path, "/") != "") {
			return fmt.Errorf("contains %q: write http://HOST, https://HOST:PORT or *", origin)
		}
		c.config.CORS = append(c.config.CORS, origin)
	}
	return nil
}

func applyHosts(c *serverSettings, v string) error {
	for _, host := range items(v) {
		if strings.Contains(host, "/") {
			return fmt.Errorf("contains %q: write the name or the address of a host alone", host)
		}
		c.config.HostWhitelist = append(c.config.HostWhitelist, host)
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

// serverSettings is what the settings of "balsa server" say.
type serverSettings struct {
	config         server.Config
	store          string   // where the keys are
	storeCache     int64    // bytes; 0: see storeMemory
	listenClient   []string // URLs, as in the next fields
	listenPeer     []string
	advertise      []string
	clientHTTP     []string
	listenProbes   []string
	peerURLs       []string
	page           string          // off, read or edit
	clusterText    string          // --initial-cluster
	cluster        []server.Member // the members that clusterText names
	token, state   string
	join           []string // host:port of servers of a cluster to join
	client, peer   security // TLS with clients, and between members
	tlsMin, tlsMax uint16
	cipherSuites   []uint16
	selfSigned     time.Duration // how long certificates of --auto-tls are good for
	joinTLS        func(host string) *tls.Config
	joinUser       *login // who this server is for them
	forceNew       bool   // make the data folder a new cluster: see forceNewCluster
	logLevel       slog.Level
	logFormat      string
	logOutputs     []string

	etcdDirs         etcdDirs
	compactionMode   string
	compactHashCheck time.Duration // how often, if CompactHashCheck is on
	notes            []string      // warnings about settings that are allowed
}
