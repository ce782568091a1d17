// Package loader reads the settings of a server from flags, the environment and a configuration file, and
// validates them. One table defines all settings, their help and docs/reference/settings.md.
//
// It reads no data directory. starter.Load calls Parse, lets package memberdir locate the directory, and passes the
// result to Draft.Complete.
package loader

import (
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// Setting is a row of the table. Its flag is --name, its variables are BALSA_NAME and ETCD_NAME, and its key in a
// file is name.
type Setting struct {
	Name  string
	value string // the default as text; a typed one comes from settings/defaults.go
	usage string
	kind  kind
	words []string // the allowed values, if the setting is an enumeration
	apply func(c *Server, value string) error

	overrideRisk func(override) risk // see onOverride
}

func newSetting(name, value, usage string, k kind, words []string, apply func(*Server, string) error) Setting {
	return Setting{Name: name, value: value, usage: usage, kind: k, words: words, apply: apply}
}

// group is a section of the table, as the help and the manual show it.
type group struct {
	title    string
	settings []Setting
}

// groups is the table of the settings of "balsa server". They are applied in this order.
var groups = []group{
	{"Member", []Setting{
		textSetting("name", "default", "name of this member", func(c *Server) *string { return &c.Name }).
			onOverride(harmless),
		textSetting("data-dir", "", "data directory (default NAME.balsa)",
			func(c *Server) *string { return &c.Dir }).onOverride(harmless),
		textSetting("fallback-data-dir", "", "for service units: the data directory if data-dir is not set, or if "+
			"this directory already has the member", func(*Server) *string { return new(string) }).
			onOverride(harmless), // see chooseDataDir
		textSetting("wal-dir", "", "directory for the WAL, usually on its own disk (default: member/wal in --data-dir)",
			func(c *Server) *string { return &c.WALDir }),
		boolSetting("placeholder-db", "keep a file without data at member/snap/db, for k0s; a job that copies it as a "+
			"backup then succeeds", func(c *Server) *bool { return &c.PlaceholderDB }).onOverride(harmless),
		choiceSetting("store", "disk", "deprecated, and without effect: the keys are always on disk",
			[]string{"disk", "memory"}, (*Server).noteStore).onOverride(harmless),
		boolSetting("unsafe-no-fsync", "disable fsync, for tests only: a crash of the host loses acknowledged writes",
			func(c *Server) *bool { return &c.UnsafeNoFsync }).overridableIf(override.turnsOff),
	}},
	{"Listeners", []Setting{
		urlsSetting("listen-client-urls", "http://localhost:2379", "URLs to listen on for client traffic",
			func(c *Server) *[]string { return &c.listenClient }).overridableIf(override.listensWithin),
		urlsSetting("advertise-client-urls", "", "client URLs to advertise (default: --listen-client-urls)",
			func(c *Server) *[]string { return &c.advertise }).onOverride(override.advertiseRisk),
		newSetting("listen-peer-urls", "http://localhost:2380", "URLs to listen on for peer traffic", kindURLs, nil,
			func(c *Server, v string) (err error) {
				c.listenPeer, err = parseURLs(v)
				return err
			}).overridableIf(override.listensWithin),
		newSetting("initial-advertise-peer-urls", "http://localhost:2380",
			"peer URLs to advertise to the other members",
			kindURLs, nil,
			func(c *Server, v string) (err error) {
				c.PeerURLs, err = parsePeerURLs(v)
				return err
			}).onOverride(override.advertiseRisk),
		urlsSetting("listen-metrics-urls", "", "additional URLs that serve /metrics and the health checks",
			func(c *Server) *[]string { return &c.listenMetrics }).overridableIf(override.listensWithin),
		urlsSetting("listen-client-http-urls", "", "additional URLs that serve HTTP; /debug/ is then served only there",
			func(c *Server) *[]string { return &c.clientHTTP }).overridableIf(override.listensWithin),
	}},
	clientTLS, peerTLS, commonTLS,
	{"HTTP gateway and web console", []Setting{
		newSetting("enable-grpc-gateway", "true", "serve the JSON API under /v3/", kindBool, nil,
			func(c *Server, v string) error {
				c.NoGateway = v == "false"
				return nil
			}).overridableIf(override.turnsOff),
		newSetting("cors", "", "other origins whose pages may call the HTTP API, such as https://ui.example", kindList,
			nil, applyCORS).overridableIf(override.allowsFewerOrigins),
		newSetting("host-whitelist", "", "host names for HTTP without TLS, also for browsers; * allows other clients "+
			"any name (the default)", kindList, nil, applyHosts).overridableIf(override.allowsFewer),
		webUISetting,
	}},
	{"Clustering", []Setting{
		newSetting("initial-cluster", "",
			"initial members, as NAME=URL,NAME=URL (default: this member); after bootstrap, only "+
				"hints for finding them", kindList, nil,
			func(c *Server, v string) error {
				c.clusterText = v
				return nil
			}).onOverride(harmlessUnlessInFile),
		textSetting("cluster-name", "", "name of the cluster in the console and in \"balsa doctor\"",
			func(c *Server) *string { return &c.ClusterName }),
		textSetting("initial-cluster-token", settings.DefaultToken,
			"token that distinguishes this cluster from others at bootstrap",
			func(c *Server) *string { return &c.Token }).onOverride(harmlessUnlessInFile),
		choiceSetting("initial-cluster-state", "new", "new, or existing for a member that joins a running cluster",
			[]string{"new", "existing"}, func(c *Server, word string) { c.Existing = word == "existing" }).
			onOverride(harmlessUnlessInFile),
		newSetting("join", "", "client URLs of a cluster to join; adds this server unless it is already a member",
			kindURLs, nil, applyJoin).onOverride(harmlessUnlessInFile),
		boolSetting("replica", "join as a replica, which serves all clients but does not vote; a voter stays a voter",
			func(c *Server) *bool { return &c.Replica }),
		boolSetting("auto-replace", "replace this member automatically if its data directory is lost or unusable",
			func(c *Server) *bool { return &c.AutoReplace }),
		newSetting("leader-priority", "0",
			"up to 255; the healthy voter with the highest priority leads; 0: keep this "+
				"member's current priority", kindNumber, nil,
			func(c *Server, v string) (err error) {
				c.LeaderPriority, err = etcdapi.ParsePriority(v)
				return err
			}),
		newSetting("auto-reroute", "true",
			"forward client requests and transfer leadership while this member is slow or "+
				"poorly connected", kindBool, nil,
			func(c *Server, v string) error {
				c.NoAutoReroute = v == "false"
				return nil
			}),
		boolSetting("unsafe-bootstrap", "bootstrap an empty cluster although initial members are missing, or the "+
			"backup archive has data; remove it afterwards",
			func(c *Server) *bool { return &c.UnsafeBootstrap }).overridableIf(override.turnsOff),
		boolSetting("force-new-cluster", "turn this data directory into a new one-member cluster, after a permanent "+
			"loss of quorum", func(c *Server) *bool { return &c.ForceNew }).overridableIf(override.turnsOff),
	}},
	{"Timeouts and limits", []Setting{
		timeSetting("heartbeat-interval", inMilliseconds(settings.DefaultHeartbeatInterval),
			"interval between the leader's heartbeats", kindMilliseconds,
			func(c *Server) *time.Duration { return &c.HeartbeatInterval }).onOverride(harmless),
		timeSetting("election-timeout", inMilliseconds(settings.DefaultElectionTimeout),
			"time without a leader before a follower starts an election", kindMilliseconds,
			func(c *Server) *time.Duration { return &c.ElectionTimeout }).onOverride(harmless),
		timeSetting("shutdown-quorum-wait", "0s", "maximum time that a shutdown waits while the quorum depends on "+
			"this member", kindDuration, func(c *Server) *time.Duration { return &c.ShutdownQuorumWait }),
		newSetting("clock-drift", inPercent(settings.DefaultClockDrift),
			"maximum difference in clock rate between members; leases last longer by this fraction",
			kindUnquoted, nil, applyClockDrift).onOverride(harmless),
		newSetting("memory", "100%",
			"memory limit: a size, or a percentage of the cgroup's or host's memory; near the limit, "+
				"requests are rejected", kindSizeOrPercent, nil, applyMemory).onOverride(harmless),
		newSetting("store-cache-bytes", "0",
			"cache size of the store; 0: the larger of --memory/8, up to 256 MiB, and --memory/32, up to 4 GiB",
			kindBytes, nil, applyStoreCache).onOverride(harmless),
		newSetting("quota-backend-bytes", "0",
			"maximum size of the store; 0 or negative: limited only by the disk",
			kindBytes, nil, applyQuota).onOverride(harmless),
		limitSetting("max-txn-ops", settings.DefaultMaxTxnOps, "maximum number of operations in a transaction", 1<<20,
			func(c *Server) *int { return &c.MaxTxnOps }).onOverride(harmless),
		newSetting("max-request-bytes", fmt.Sprint(settings.DefaultMaxRequestBytes),
			"maximum size of a write request, up to 24 MiB", kindBytes, nil, applyMaxRequestBytes).onOverride(harmless),
		limitSetting("max-learners", settings.DefaultMaxLearners,
			"maximum number of learners besides replicas, checked where one is added", 1<<10,
			func(c *Server) *int { return &c.MaxLearners }).onOverride(harmless),
		newSetting("max-concurrent-streams", fmt.Sprint(settings.DefaultMaxConcurrentStreams),
			"maximum concurrent streams per client connection", kindNumber, nil,
			func(c *Server, v string) error {
				n, err := count(v, math.MaxUint32)
				c.MaxConcurrentStreams = uint32(n)
				return err
			}).onOverride(harmless),
		timeSetting("watch-progress-notify-interval", settings.DefaultWatchProgressInterval.String(),
			"interval of progress notifications for idle watches that request them", kindDuration,
			func(c *Server) *time.Duration { return &c.WatchProgressInterval }).onOverride(harmless),
		timeSetting("grpc-keepalive-min-time", settings.DefaultKeepAliveMinTime.String(),
			"minimum interval between a client's pings, without TLS", kindDuration,
			func(c *Server) *time.Duration { return &c.KeepAliveMinTime }).onOverride(harmless),
		newSetting("grpc-keepalive-interval", inLargestUnit(settings.DefaultKeepAliveInterval),
			"interval at which the server pings an idle client; 0: never", kindDuration, nil,
			func(c *Server, v string) (err error) {
				if c.KeepAliveInterval, err = time.ParseDuration(v); c.KeepAliveInterval == 0 {
					c.KeepAliveInterval = -1
				}
				return err
			}).onOverride(harmless),
		timeSetting("grpc-keepalive-timeout", settings.DefaultKeepAliveTimeout.String(),
			"time to wait for the response to a ping", kindDuration,
			func(c *Server) *time.Duration { return &c.KeepAliveTimeout }).onOverride(harmless),
	}},
	authentication,
	clientLimits,
	maintenance,
	continuousBackup,
	auditLog,
	{"Logging and profiling", []Setting{
		newSetting("log-level", "info", "debug, info, warn or error", kindWord,
			[]string{"debug", "info", "warn", "error"},
			func(c *Server, v string) (err error) {
				c.LogLevel, err = ParseLogLevel(v)
				return err
			}).onOverride(harmless),
		wordSetting("log-format", "json", "json or console", []string{"json", "console"},
			func(c *Server) *string { return &c.LogFormat }).onOverride(harmless),
		newSetting("log-outputs", "default", "comma-separated list of stderr, stdout, systemd/journal or files",
			kindList,
			nil, func(c *Server, v string) error {
				c.LogOutputs = slices.Compact(slices.Sorted(strings.SplitSeq(v, ",")))
				return nil
			}).onOverride(harmless),
		timeSetting("warning-unary-request-duration", settings.DefaultSlowRequest.String(),
			"requests that take longer are logged as slow", kindDuration,
			func(c *Server) *time.Duration { return &c.SlowRequest }).onOverride(harmless),
		newSetting("metrics", "extensive", "extensive, or basic, which omits the latency histograms by method",
			kindWord,
			[]string{"basic", "extensive"}, func(c *Server, v string) error {
				if v != "basic" && v != "extensive" {
					return &substitute{"is neither basic nor extensive", "basic"}
				}
				c.BasicMetrics = v == "basic"
				return nil
			}).onOverride(harmless),
		boolSetting("enable-pprof", "serve Go profiles under /debug/pprof/",
			func(c *Server) *bool { return &c.Pprof }).overridableIf(override.turnsOff),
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
	return newSetting(name, value, usage, kindText, nil, func(c *Server, v string) error {
		*to(c) = v
		return nil
	})
}

func wordSetting(name, value, usage string, words []string, to func(*Server) *string) Setting {
	return choiceSetting(name, value, usage, words, func(c *Server, word string) { *to(c) = word })
}

func choiceSetting(name, value, usage string, words []string, choose func(c *Server, word string)) Setting {
	return newSetting(name, value, usage, kindWord, words, func(c *Server, v string) error {
		if !slices.Contains(words, v) {
			return errors.New("must be " + strings.Join(words, " or "))
		}
		choose(c, v)
		return nil
	})
}

func urlsSetting(name, value, usage string, to func(*Server) *[]string) Setting {
	return newSetting(name, value, usage, kindURLs, nil, func(c *Server, v string) (err error) {
		if v != "" {
			*to(c), err = parseURLs(v)
		}
		return err
	})
}

func boolSetting(name, usage string, to func(*Server) *bool) Setting {
	return newSetting(name, "false", usage, kindBool, nil, func(c *Server, v string) error {
		*to(c) = v == "true"
		return nil
	})
}

// limitSetting is for a number from 1 to maximum.
func limitSetting(name string, value int, usage string, maximum uint64, to func(*Server) *int) Setting {
	return newSetting(name, strconv.Itoa(value), usage, kindNumber, nil, func(c *Server, v string) error {
		n, err := limit(v, maximum)
		*to(c) = int(n)
		return err
	})
}

func timeSetting(name, value, usage string, k kind, to func(*Server) *time.Duration) Setting {
	return newSetting(name, value, usage, k, nil, func(c *Server, v string) (err error) {
		*to(c), err = time.ParseDuration(v)
		return err
	})
}

func applyJoin(c *Server, v string) error {
	if v == "" {
		return nil
	}
	for e := range strings.SplitSeq(v, ",") {
		address, err := endpoint.Normalize(e, false)
		if err != nil {
			return fmt.Errorf("contains %w", err)
		}
		c.JoinEndpoints = append(c.JoinEndpoints, address)
	}
	return nil
}

// memoryMin is too little for any server. A smaller value, such as 512, is missing its unit.
const memoryMin = 64 << 20

// applyMemory accepts what parseSizeOrPercent returns.
func applyMemory(c *Server, v string) error {
	available := platform.MemoryBytes()
	if share, ok := strings.CutSuffix(v, "%"); ok {
		percent, err := strconv.ParseFloat(share, 64)
		if err != nil || !(percent > 0 && percent <= 100) {
			return errors.New("must be greater than 0% and at most 100%, such as 50%")
		}
		c.MemoryBytes = int64(float64(available) * percent / 100)
		return nil
	}
	n, err := count(v, math.MaxInt64)
	switch {
	case err != nil:
		return err
	case n < memoryMin:
		return fmt.Errorf("is below the minimum of %d MiB: use a size with a unit, such as 2GiB",
			memoryMin>>20)
	case int64(n) > available:
		c.notes = append(c.notes, fmt.Sprintf("--memory %d is more than this process may use, which is %d: it may be "+
			"OOM-killed before it rejects requests", n, available))
	}
	c.MemoryBytes = int64(n)
	return nil
}

func applyQuota(c *Server, v string) error {
	if strings.HasPrefix(v, "-") { // as in etcd, a negative number means no limit
		c.QuotaBackendBytes = -1
		return nil
	}
	n, err := count(v, math.MaxInt64)
	c.QuotaBackendBytes = int64(n)
	return err
}

func applyStoreCache(c *Server, v string) error {
	n, err := count(v, math.MaxInt64)
	c.storeCache = int64(n)
	return err
}

func applyMaxRequestBytes(c *Server, v string) error {
	if n, err := strconv.ParseUint(v, 10, 64); err == nil {
		const messageBytesMax = math.MaxInt32 - 1<<20 // protobuf's limit, less gRPC's overhead
		// The maximum survives the second call, which has the substitute.
		c.UncappedRequestBytes = max(c.UncappedRequestBytes, int(min(n, messageBytesMax)))
	}
	n, err := limit(v, settings.MaxRequestBytesLimit)
	c.MaxRequestBytes = int(n)
	return err
}

// applyClockDrift accepts 0.1% and 0.001.
func applyClockDrift(c *Server, v string) error {
	number, percent := strings.CutSuffix(v, "%")
	drift, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if percent {
		drift /= 100
	}
	if err != nil || !(drift > 0 && drift <= 1) {
		return errors.New("must be greater than 0% and at most 100%, such as 0.1%")
	}
	c.ClockDrift = drift
	return nil
}

// applyCORS accepts origins as browsers send them.
func applyCORS(c *Server, v string) error {
	for _, origin := range items(v) {
		u, err := url.Parse(origin)
		if origin != "*" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" ||
			strings.Trim(u.Path, "/") != "") {
			return fmt.Errorf("contains %q: use http://HOST, https://HOST:PORT or *", origin)
		}
		if origin == "*" {
			c.notes = append(c.notes, "--cors contains *, so any web page can call this server through a visitor's "+
				"browser: remove it, or list the origins that need access")
		}
		c.CORS = append(c.CORS, origin)
	}
	return nil
}

func applyHosts(c *Server, v string) error {
	for _, host := range items(v) {
		if strings.Contains(host, "/") {
			// It stays in the list, because an empty list allows all hosts.
			c.notes = append(c.notes, fmt.Sprintf("--host-whitelist contains %q, which matches no request: use only "+
				"a host name or an IP address", host))
		}
		c.HostWhitelist = append(c.HostWhitelist, host)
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

func count(value string, maximum uint64) (uint64, error) {
	n, err := strconv.ParseUint(value, 10, 64)
	if err != nil || n > maximum {
		return 0, fmt.Errorf("is not a number between 0 and %d", maximum)
	}
	return n, nil
}

// limit parses a limit that etcd accepts with any value.
func limit(value string, maximum uint64) (uint64, error) {
	n, err := strconv.ParseUint(value, 10, 64)
	switch {
	case err != nil:
		return 0, fmt.Errorf("is not a number between 1 and %d", maximum)
	case n == 0:
		return 0, &substitute{reason: "is below the minimum of 1"}
	case n > maximum:
		return 0, &substitute{"exceeds Balsa's maximum", strconv.FormatUint(maximum, 10)}
	}
	return n, nil
}

// substitute is the error for a value that etcd accepts and Balsa cannot use, if another value is as safe. The server
// starts with that one, and logs a warning.
type substitute struct {
	reason string
	value  string // empty: the default
}

func (s *substitute) Error() string { return s.reason }
