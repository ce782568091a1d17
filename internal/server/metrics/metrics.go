// Package metrics has the Prometheus counters and histograms that are updated as events happen. Package reports
// collects the values that are read at scrape time.
package metrics

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/call/roundtrip"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/trace"
)

// Metrics has the counters and histograms of one member. Names, labels and buckets are etcd's, so that etcd's
// dashboards and alerts work unchanged. Balsa's own metrics have the prefix balsa_. docs/reference/metrics.md describes
// them all.
//
// Each member has its own registry, because several may run in one process.
type Metrics struct {
	Start    time.Time
	registry *prometheus.Registry
	scrapes  chan struct{}          // holds an element for each scrape in progress
	Own      []prometheus.Collector // this member's collectors, without those of the process

	Pending atomic.Int64  // proposals whose outcome is awaited
	Failed  atomic.Uint64 // proposals that were rejected, or whose outcome is unknown
	// PagedRanges corrects the store's count of ranges, which omits paged reads and includes the server's own count
	// queries.
	PagedRanges atomic.Int64
	// RoundTrips decides whether lease requests are pipelined.
	RoundTrips roundtrip.Estimator

	Calls *callMetrics

	perPeers []*perPeer                           // all of them: see prunePeers
	members  atomic.Pointer[func() []node.Member] // see TrackMembers

	// Reported by the node: see Took.
	write, sync, commit       prometheus.Histogram
	waits                     [trace.Parts]prometheus.Observer // by step of the write path
	ping, acknowledged        *perPeer
	snapshotSaved             prometheus.Histogram
	snapshotStored            prometheus.Histogram
	sent, received            *perPeer
	sentAll, receivedAll      *perPeer
	sendFailed, receiveFailed *perPeer
	restoring                 prometheus.Gauge
	transferTerm              atomic.Uint64 // see ObserveTransfer

	// Reported by the store: see ObserveApply.
	applies            [opCount][2]*lazyObserver // by success
	slowApplies        prometheus.Counter
	leaseTTLs          prometheus.Histogram
	granted            prometheus.Counter
	revoked            prometheus.Counter
	lastCompaction     prometheus.Gauge
	Renewed            prometheus.Counter
	Expired            prometheus.Counter
	ranges             [2]prometheus.Observer // by success
	slowReads          prometheus.Counter
	failedReads        prometheus.Counter
	lateHeartbeats     prometheus.Counter
	Healthy, Unhealthy prometheus.Counter
	RejectedConns      prometheus.Counter
	Forwarded          prometheus.Counter
	RouteChanges       prometheus.Counter
}

// These are histogram buckets, named after their lowest bound.
var (
	from100us = prometheus.ExponentialBuckets(0.0001, 2, 20)
	from1ms   = prometheus.ExponentialBuckets(0.001, 2, 14)
	from10ms  = prometheus.ExponentialBuckets(0.01, 2, 15)
	from100ms = prometheus.ExponentialBuckets(0.1, 2, 10)
)

// waitSteps are the steps of the write path, with their label values.
var waitSteps = map[trace.Part]string{
	trace.Gathering: "gather", trace.Storing: "disk", trace.Agreeing: "majority", trace.Executing: "apply",
}

// New returns the metrics of a member that is about to start. extensive adds per-method latency histograms, like etcd's
// --metrics=extensive.
func New(extensive bool) *Metrics {
	m := &Metrics{Start: time.Now(), registry: prometheus.NewRegistry(), scrapes: make(chan struct{}, scrapesMax)}
	m.registry.MustRegister(collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	m.registerPlaceholders()
	m.Calls = newCallMetrics(m, extensive)
	m.registerNodeMetrics()
	m.registerStoreMetrics()

	ranges := m.histograms("etcd_server_range_duration_seconds",
		"Time that a range spent in the store, without waiting for the leader.",
		from100us, "success")
	m.ranges = [2]prometheus.Observer{ranges.WithLabelValues("false"), ranges.WithLabelValues("true")}
	m.slowReads = m.counter("etcd_server_slow_read_indexes_total", "Linearizable reads that timed out.")
	m.failedReads = m.counter("etcd_server_read_indexes_failed_total",
		"Linearizable reads that failed for another reason.")
	m.lateHeartbeats = m.counter("etcd_server_heartbeat_send_failures_total",
		"Times that the leader stalled for two heartbeat intervals or more, as from CPU saturation or a paused host.")
	m.RejectedConns = m.counter("balsa_client_strangers_total",
		"Client connections rejected for lack of TLS or a valid certificate.")
	m.Forwarded = m.counter("balsa_forwarded_calls_total",
		"Calls that this member has sent to a proxy; a watch counts once per proxy, and a lock or a keepalive "+
			"stream once per step.")
	m.RouteChanges = m.counter("balsa_route_changes_total",
		"Times that this member has started or stopped forwarding, or changed its proxy.")
	m.Healthy = m.counter("etcd_server_health_success", "Successful /health checks.")
	m.Unhealthy = m.counter("etcd_server_health_failures", "Failed /health checks.")
	return m
}

// registerNodeMetrics registers the metrics that Took updates.
func (m *Metrics) registerNodeMetrics() {

	m.write = m.histogram("etcd_disk_wal_write_duration_seconds", "Latency of WAL writes, without the fsync.",
		from1ms)
	m.sync = m.histogram("etcd_disk_wal_fsync_duration_seconds", "Latency of WAL fsyncs.",
		from1ms)
	m.commit = m.histogram("etcd_disk_backend_commit_duration_seconds",
		"Latency of a WAL write and its fsync together, which make a write durable.", from1ms)
	waits := m.histograms("balsa_write_wait_seconds",
		"Time that writes have spent in each step: gather, majority, disk and apply.", from100us,
		"step")
	for part, step := range waitSteps {
		m.waits[part] = waits.WithLabelValues(step)
	}
	m.ping = m.peerHistograms("etcd_network_peer_round_trip_time_seconds",
		"Round-trip time of a ping, about one per second.", from100us[:16], "To")
	m.acknowledged = m.peerHistograms("balsa_peer_acknowledge_seconds",
		"On the leader: time until a follower acknowledges that entries are on disk.", from100us, "To")
	m.snapshotSaved = m.histogram("etcd_debugging_snap_save_total_duration_seconds",
		"Time to write a snapshot of the member's own state, including throttling.", from1ms)
	m.snapshotStored = m.histogram("etcd_snap_db_save_total_duration_seconds",
		"Time to receive a snapshot, from the first byte to the last.", from100ms)
	m.sent = m.peerHistograms("etcd_network_snapshot_send_total_duration_seconds", "Time to send a snapshot.",
		from100ms, "To")
	m.received = m.peerHistograms("etcd_network_snapshot_receive_total_duration_seconds", "Time to receive a snapshot.",
		from100ms, "From")
	m.sentAll = m.peerCounters("etcd_network_snapshot_send_success", "Snapshots sent.", "To")
	m.sendFailed = m.peerCounters("etcd_network_snapshot_send_failures", "Failed snapshot sends.", "To")
	m.receivedAll = m.peerCounters("etcd_network_snapshot_receive_success", "Snapshots received.", "From")
	m.receiveFailed = m.peerCounters("etcd_network_snapshot_receive_failures", "Failed snapshot receives.", "From")
	m.restoring = m.gauge("etcd_server_snapshot_apply_in_progress_total", "1 while a snapshot is being restored.")
}

// registerStoreMetrics registers the metrics of ObserveApply and of the lessor.
func (m *Metrics) registerStoreMetrics() {

	applies := m.histograms("etcd_server_apply_duration_seconds", "Time to apply a command.",
		from100us, "version", "op", "success")
	for o := range opCount {
		for success := range 2 {
			m.applies[o][success] = newLazyObserver(applies, "v3", o.String(), strconv.FormatBool(success == 1))
		}
	}
	m.slowApplies = m.counter("etcd_server_slow_apply_total", "Commands that took more than 100 ms to apply.")
	m.leaseTTLs = m.histogram("etcd_debugging_lease_ttl_total", "Histogram of the TTLs of granted leases, in seconds.",
		prometheus.ExponentialBuckets(1, 2, 24))
	m.granted = m.counter("etcd_debugging_lease_granted_total", "Leases granted.")
	m.revoked = m.counter("etcd_debugging_lease_revoked_total", "Leases revoked, including expired ones.")
	m.Renewed = m.counter("etcd_debugging_lease_renewed_total",
		"Lease renewals, on the member that tracks lease expiry (normally the leader).")
	m.Expired = m.counter("etcd_debugging_server_lease_expired_total", "Leases that this member expired.")
	m.lastCompaction = m.gauge("etcd_debugging_mvcc_db_compaction_last",
		"Unix time of the last compaction; 0 if none since the start.")
}

// Register adds a collector to the registry, and returns it.
func Register[C prometheus.Collector](m *Metrics, c C) C {
	m.registry.MustRegister(c)
	m.Own = append(m.Own, c)
	return c
}

func (m *Metrics) counter(name, help string) prometheus.Counter {
	return Register(m, prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help}))
}

func (m *Metrics) counters(name, help string, labels ...string) *prometheus.CounterVec {
	return Register(m, prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels))
}

func (m *Metrics) gauge(name, help string) prometheus.Gauge {
	return Register(m, prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help}))
}

func (m *Metrics) histogram(name, help string, buckets []float64) prometheus.Histogram {
	return Register(m, prometheus.NewHistogram(prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}))
}

func (m *Metrics) histograms(name, help string, buckets []float64, labels ...string) *prometheus.HistogramVec {
	options := prometheus.HistogramOpts{Name: name, Help: help, Buckets: buckets}
	return Register(m, prometheus.NewHistogramVec(options, labels))
}

// Took implements trace.Meter.
func (m *Metrics) Took(part trace.Part, peer balsa.NodeID, took time.Duration) {
	seconds := took.Seconds()
	switch part {
	case trace.Writing:
		m.write.Observe(seconds)
	case trace.Syncing:
		m.sync.Observe(seconds)
	case trace.Saving:
		m.commit.Observe(seconds)
	case trace.Ping:
		m.ping.observe(peer, seconds)
		m.RoundTrips.Observe(peer, took)
	case trace.Acknowledging:
		m.acknowledged.observe(peer, seconds)
	case trace.Stalling:
		m.lateHeartbeats.Inc()
	case trace.Snapshotting:
		m.snapshotSaved.Observe(seconds)
	case trace.Sending:
		m.sent.observe(peer, seconds)
		m.sentAll.observe(peer, 1)
	case trace.SendingFailed:
		m.sendFailed.observe(peer, 1)
	case trace.Receiving:
		m.snapshotStored.Observe(seconds)
		m.received.observe(peer, seconds)
		m.receivedAll.observe(peer, 1)
	case trace.ReceivingFailed:
		m.receiveFailed.observe(peer, 1)
	default:
		if wait := m.waits[part]; wait != nil {
			wait.Observe(seconds)
		}
	}
}

// ObserveProgress records whether the node is restoring a snapshot.
func (m *Metrics) ObserveProgress(p balsa.Progress) {
	if p.Phase == host.RestoringSnapshot {
		m.restoring.Set(BoolValue(p.Done < p.Total))
	}
}

// slowApply is etcd's limit above which a command counts as slow.
const slowApply = 100 * time.Millisecond

// ObserveApply is called for each command that the store has applied: see kv.Store.Observe.
func (m *Metrics) ObserveApply(c kv.Command, rejected error, took time.Duration) {
	success := 1
	if rejected != nil {
		success = 0
	}
	m.applies[opOf(&c)][success].Observe(took.Seconds())
	if took > slowApply {
		m.slowApplies.Inc()
	}
	switch {
	case rejected != nil:
	case c.LeaseGrant != nil:
		m.granted.Inc()
		m.leaseTTLs.Observe(float64(c.LeaseGrant.TTL))
	case c.LeaseRevoke != nil:
		m.revoked.Inc()
	case c.Compact != nil:
		m.lastCompaction.SetToCurrentTime()
	}
}

// op is a kind of command, under etcd's name for it.
type op int

const (
	opOther op = iota // commands that only Balsa has
	opPut
	opDeleteRange
	opTxn
	opCompaction
	opLeaseGrant
	opLeaseRevoke
	opMember
	opAlarm
	opCount
)

func (o op) String() string {
	return [...]string{
		"unknown", "Put", "DeleteRange", "Txn", "Compaction", "LeaseGrant", "LeaseRevoke", "ClusterMemberAttrSet",
		"Alarm",
	}[o]
}

func opOf(c *kv.Command) op {
	switch {
	case c.Put != nil:
		return opPut
	case c.DeleteRange != nil:
		return opDeleteRange
	case c.Txn != nil:
		return opTxn
	case c.Compact != nil:
		return opCompaction
	case c.LeaseGrant != nil:
		return opLeaseGrant
	case c.LeaseRevoke != nil:
		return opLeaseRevoke
	case c.Publish != nil, c.PeerURLs != nil, c.Forget != nil:
		return opMember
	case c.Alarm != nil:
		return opAlarm
	}
	return opOther
}

func BoolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// ReadFailed counts a failed linearizable read.
func (m *Metrics) ReadFailed(err error) {
	if errors.Is(err, context.DeadlineExceeded) {
		m.slowReads.Inc()
	} else {
		m.failedReads.Inc()
	}
}

// Handler serves /metrics.
func (m *Metrics) Handler() http.Handler {
	options := promhttp.HandlerOpts{}
	h := promhttp.InstrumentMetricHandler(m.registry, promhttp.HandlerFor(prometheus.GathererFunc(m.gather), options))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case m.scrapes <- struct{}{}:
			defer func() { <-m.scrapes }()
		case <-r.Context().Done():
			return
		}
		// The deadline is for the client. If it included gathering and encoding, a member that lacks CPU would miss it.
		response := &bufferedResponse{ResponseWriter: w}
		h.ServeHTTP(response, r)
		control := http.NewResponseController(w)
		control.SetWriteDeadline(time.Now().Add(scrapeTimeout))
		defer control.SetWriteDeadline(time.Time{})
		response.body.WriteTo(w)
	})
}

// bufferedResponse holds back the body of a response.
type bufferedResponse struct {
	http.ResponseWriter
	body bytes.Buffer
}

func (b *bufferedResponse) Write(p []byte) (int, error) { return b.body.Write(p) }

func (m *Metrics) gather() ([]*dto.MetricFamily, error) {
	// The registry runs the collectors concurrently. If one of them pruned, a scrape could still have the old series.
	m.prunePeers()
	families, err := m.registry.Gather()
	families = append(families, m.Calls.families(timestamppb.New(m.Start))...)
	slices.SortFunc(families, func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) })
	return families, err
}

// Text returns the metrics as /metrics does.
func (m *Metrics) Text() string {
	var text strings.Builder
	families, _ := m.gather() // it returns what it could gather
	for _, family := range families {
		expfmt.MetricFamilyToText(&text, family)
	}
	return text.String()
}

// A scrape takes about 2 MB. It is not charged to the budget, because the metrics are needed most when that is
// exhausted. So at most scrapesMax run at a time, and a client that does not read loses its slot after scrapeTimeout.
const (
	scrapesMax    = 4
	scrapeTimeout = 5 * time.Second
)

// lazyObserver is a histogram that appears in /metrics only after something was observed. Many are never used, and
// each would take twenty lines.
type lazyObserver struct {
	vec      *prometheus.HistogramVec
	labels   []string
	observer atomic.Pointer[prometheus.Observer]
}

func newLazyObserver(vec *prometheus.HistogramVec, labels ...string) *lazyObserver {
	return &lazyObserver{vec: vec, labels: labels}
}

// Observe implements prometheus.Observer.
func (l *lazyObserver) Observe(v float64) {
	one := l.observer.Load()
	if one == nil {
		found := l.vec.WithLabelValues(l.labels...) // concurrent callers get the same one
		one = &found
		l.observer.Store(one)
	}
	(*one).Observe(v)
}

// registerPlaceholders registers the metrics of components that only etcd has. They stay at zero. Tools that expect all
// of etcd's metrics would otherwise report the member as broken.
func (m *Metrics) registerPlaceholders() {
	const (
		proxy  = "etcd_grpc_proxy_"
		commit = "etcd_debugging_disk_backend_commit_"
		loop   = "etcd_debugging_server_watch_send_loop_"
		db     = "etcd_debugging_mvcc_db_compaction_"
	)
	for name, help := range map[string]string{
		db + "keys_total":                           "Total number of db keys compacted.",
		"etcd_debugging_store_expires_total":        "Total number of expired keys.",
		"etcd_debugging_store_watch_requests_total": "Total number of incoming watch requests (new or reestablished).",
		proxy + "events_coalescing_total":           "Total number of events coalescing",
	} {
		m.registry.MustRegister(prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help}))
	}
	for name, help := range map[string]string{
		"etcd_debugging_auth_revision":        "The current revision of auth store.",
		"etcd_debugging_store_watchers":       "Count of currently active watchers.",
		"etcd_mvcc_db_open_read_transactions": "The number of currently open read transactions",
		proxy + "cache_hits_total":            "Total number of cache hits",
		proxy + "cache_keys_total":            "Total number of keys/ranges cached",
		proxy + "cache_misses_total":          "Total number of cache misses",
		proxy + "watchers_coalescing_total":   "Total number of current watchers coalescing",
	} {
		m.registry.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: name, Help: help}))
	}
	for _, h := range []struct {
		name, help string
		buckets    []float64
	}{
		{commit + "rebalance_duration_seconds",
			"The latency distributions of commit.rebalance called by bboltdb backend.", from1ms},
		{commit + "spill_duration_seconds", "The latency distributions of commit.spill called by bboltdb backend.",
			from1ms},
		{commit + "write_duration_seconds", "The latency distributions of commit.write called by bboltdb backend.",
			from1ms},
		{db + "pause_duration_milliseconds", "Bucketed histogram of db compaction pause duration.",
			prometheus.ExponentialBuckets(1, 2, 13)},
		{db + "total_duration_milliseconds", "Bucketed histogram of db compaction total duration.",
			prometheus.ExponentialBuckets(100, 2, 14)},
		{"etcd_debugging_mvcc_index_compaction_pause_duration_milliseconds",
			"Bucketed histogram of index compaction pause duration.", prometheus.ExponentialBuckets(0.5, 2, 14)},
		{loop + "control_stream_duration_seconds",
			"The total duration in seconds of running through the send loop control stream response.", from1ms},
		{loop + "progress_duration_seconds",
			"The total duration in seconds of running through the progress loop control stream response.", from1ms},
		{loop + "watch_stream_duration_per_event_seconds",
			"The average duration in seconds of running through the send loop watch stream response, per event.",
			from1ms},
		{loop + "watch_stream_duration_seconds",
			"The total duration in seconds of running through the send loop watch stream response all events.",
			from1ms},
		{"etcd_debugging_snap_save_marshalling_duration_seconds",
			"The marshalling cost distributions of save called by snapshot.", from1ms},
		{"etcd_snap_db_fsync_duration_seconds", "The latency distributions of fsyncing .snap.db file", from1ms},
		{"etcd_snap_fsync_duration_seconds", "The latency distributions of fsync called by snap.", from1ms},
	} {
		options := prometheus.HistogramOpts{Name: h.name, Help: h.help, Buckets: h.buckets}
		m.registry.MustRegister(prometheus.NewHistogram(options))
	}
}

// Latencies returns the latency of each step of this member's work: see usagepb.Took.
func (m *Metrics) Latencies() (all []*usagepb.Took) {
	m.prunePeers()
	add := func(step string, peer balsa.NodeID, times any) {
		var sum dto.Metric
		if h, ok := times.(prometheus.Metric); !ok || h.Write(&sum) != nil || sum.Histogram.GetSampleCount() == 0 {
			return
		}
		all = append(all, &usagepb.Took{Step: step, Peer: uint64(peer),
			Count: sum.Histogram.GetSampleCount(), Seconds: sum.Histogram.GetSampleSum()})
	}
	for part, step := range waitSteps {
		add(step, 0, m.waits[part])
	}
	add("sync", 0, m.sync)
	for step, peers := range map[string]*perPeer{"ping": m.ping, "acknowledge": m.acknowledged} {
		peers.cache.Range(func(peer, times any) bool {
			add(step, peer.(balsa.NodeID), times)
			return true
		})
	}
	return all
}
