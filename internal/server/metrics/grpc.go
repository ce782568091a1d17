package metrics

import (
	"context"
	"errors"
	"io"
	"path"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/tap"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// callMetrics are the metrics of client calls. A call looks up all its metrics at once, by method name. Having the
// library look up each of five values by its labels takes several times as long.
type callMetrics struct {
	Methods map[string]*MethodMetrics // by full name; complete before the first call

	registered atomic.Bool // Methods is complete

	versions, streamFailures *prometheus.CounterVec
	handling, requests       *prometheus.HistogramVec
	SentBytes, ReceivedBytes prometheus.Counter

	failed         prometheus.Histogram // only for the history, and not in /metrics
	promoted       prometheus.Counter
	promoteFailed  *prometheus.CounterVec
	durations      map[string]prometheus.Observer // by method, for those that have their own histogram in etcd
	streaming      map[string]bool                // the streaming methods; a small map is faster than Methods
	lastVersion    atomic.Pointer[clientVersion]  // most clients have the same version
	ClientVersions sync.Map                       // by reported version: string -> *clientVersion
	versionSlots   chan struct{}                  // one element per counted version
}

// MethodMetrics are the metrics of one method.
type MethodMetrics struct {
	*rpcinfo.Method
	callCounts
	handling *lazyObserver       // nil unless extensive metrics are enabled
	requests [2]*lazyObserver    // by success; nil for what etcd does not time
	reads    [2]*lazyObserver    // the same, for transactions that only read
	duration prometheus.Observer // see callMetrics.durations; mostly nil
	isStream bool
}

// clientVersion counts the calls of clients that report one version.
type clientVersion struct {
	reported      string
	unary, stream prometheus.Counter
}

// ClientVersionsMax bounds the versions that are counted individually. The others share one label.
const ClientVersionsMax = 32

// ClientVersionBytesMax bounds the label of a version. A longer one is counted with the others.
const ClientVersionBytesMax = 64

func newCallMetrics(m *Metrics, extensive bool) *callMetrics {
	c := &callMetrics{
		Methods: map[string]*MethodMetrics{}, streaming: map[string]bool{},
		versionSlots: make(chan struct{}, ClientVersionsMax),
		failed:       prometheus.NewHistogram(prometheus.HistogramOpts{Name: "failed", Buckets: from1ms}),
		versions: m.counters("etcd_server_client_requests_total",
			"Requests by client version; versions after the first 32 count as other.", "type", "client_api_version"),
		streamFailures: m.counters("etcd_network_server_stream_failures_total",
			"Send and receive failures on watch and keepalive streams whose client was still connected.",
			"Type", "API"),
		requests: m.histograms("etcd_server_request_duration_seconds", "Latency of KV, Lease and Alarm requests.",
			from1ms, "type", "success"),
		SentBytes: m.counter("etcd_network_client_grpc_sent_bytes_total",
			"Message bytes sent, without HTTP/2 framing."),
		ReceivedBytes: m.counter("etcd_network_client_grpc_received_bytes_total", "Message bytes received."),
		promoted: m.counter("etcd_server_learner_promote_successes",
			"Successful promotion requests to this member."),
		promoteFailed: m.counters("etcd_server_learner_promote_failures", "Failed promotion requests, by gRPC code.",
			"Reason"),
	}
	if extensive {
		c.handling = m.histograms("grpc_server_handling_seconds",
			"RPC latency, for each method that has been called; omitted with --metrics=basic.",
			prometheus.DefBuckets, "grpc_type", "grpc_service", "grpc_method")
	}
	c.durations = map[string]prometheus.Observer{
		pb.Maintenance_Hash_FullMethodName: m.histogram("etcd_mvcc_hash_duration_seconds", "Duration of Hash requests.",
			from10ms),
		pb.Maintenance_HashKV_FullMethodName: m.histogram("etcd_mvcc_hash_rev_duration_seconds",
			"Duration of HashKV requests.", from10ms),
		pb.Maintenance_Defragment_FullMethodName: m.histogram("etcd_disk_backend_defrag_duration_seconds",
			"Duration of Defragment requests.", prometheus.ExponentialBuckets(.1, 2, 13)),
		pb.Maintenance_Snapshot_FullMethodName: m.histogram("etcd_disk_backend_snapshot_duration_seconds",
			"Duration of Snapshot requests (backups).", prometheus.ExponentialBuckets(.01, 2, 17)),
	}
	return c
}

// Register registers all methods of the gRPC server before the first call, so that every counter is in /metrics from
// the start. If a series appeared only with the first error, Prometheus would see no increase.
func (c *callMetrics) Register(g *grpc.Server) {
	for service, info := range g.GetServiceInfo() {
		for _, method := range info.Methods {
			full := "/" + service + "/" + method.Name
			m := c.method(full, typeOf(&method))
			c.Methods[full] = m
			if m.isStream {
				c.streaming[full] = true
			}
		}
	}
	c.registered.Store(true)
}

func typeOf(m *grpc.MethodInfo) string {
	switch {
	case m.IsClientStream && m.IsServerStream:
		return "bidi_stream"
	case m.IsClientStream:
		return "client_stream"
	case m.IsServerStream:
		return "server_stream"
	}
	return "unary"
}

func (c *callMetrics) method(full, kind string) *MethodMetrics {
	service, name := path.Split(strings.TrimPrefix(full, "/"))
	service = strings.TrimSuffix(service, "/")
	must.Be(rpcinfo.Methods[full] != nil, "rpcinfo.Methods has a row for %s", full)
	m := &MethodMetrics{
		Method: rpcinfo.Methods[full], callCounts: callCounts{labels: methodLabels(kind, service, name)},
		duration: c.durations[full], isStream: kind != "unary",
	}
	if c.handling != nil {
		m.handling = newLazyObserver(c.handling, kind, service, name)
	}
	if m.Label != "" && !m.isStream {
		m.requests = c.requestsOf(m.Label)
	}
	if full == pb.KV_Txn_FullMethodName {
		m.reads = c.requestsOf("ReadonlyTxn")
	}
	return m
}

func (c *callMetrics) requestsOf(kind string) (by [2]*lazyObserver) {
	for success := range by {
		by[success] = newLazyObserver(c.requests, kind, strconv.FormatBool(success == 1))
	}
	return by
}

// Tap counts a call by the version that its client reports. gRPC calls it with the original header, which later would
// have to be copied.
func (c *callMetrics) Tap(ctx context.Context, call *tap.Info) (context.Context, error) {
	reported := "unknown"
	if version := call.Header[rpctypes.MetadataClientAPIVersionKey]; len(version) > 0 {
		if reported = version[0]; len(reported) > ClientVersionBytesMax {
			reported = "other"
		}
	}
	version := c.lastVersion.Load()
	if version == nil || version.reported != reported {
		version = c.version(reported)
		c.lastVersion.Store(version)
	}
	if c.streaming[call.FullMethodName] {
		version.stream.Inc()
	} else {
		version.unary.Inc()
	}
	return ctx, nil
}

// CallStarted counts the start of a call.
func (c *callMetrics) CallStarted(method string) *MethodMetrics {
	m := c.Methods[method]
	if m == nil {
		return nil // an unknown method: see unimplemented
	}
	m.started.Add(1)
	if !m.isStream {
		m.received.Add(1)
	}
	return m
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// version returns the counters of a version. The versions beyond ClientVersionsMax share theirs.
func (c *callMetrics) version(reported string) *clientVersion {
	if known, ok := c.ClientVersions.Load(reported); ok {
		return known.(*clientVersion)
	}
	label := strings.ToValidUTF8(reported, "?")
	if label != "other" { // "other" is never stored, so each call would use up another slot
		select {
		case c.versionSlots <- struct{}{}:
		default:
			label = "other"
		}
	}
	fresh := &clientVersion{
		reported: strings.Clone(reported),
		unary:    c.versions.WithLabelValues("unary", label), stream: c.versions.WithLabelValues("stream", label),
	}
	if label != "other" {
		c.ClientVersions.Store(fresh.reported, fresh)
	}
	return fresh
}

// CallEnded counts a call that has ended.
func (c *callMetrics) CallEnded(call *rpcinfo.Call, m *MethodMetrics) {
	if m == nil {
		return
	}
	if !m.isStream {
		m.sent.Add(1)
	}
	code := etcdapi.CodeOf(call.Err)
	if int(code) < codeCount {
		m.handled[code].Add(1)
	}
	seconds, success := call.Took.Seconds(), btoi(call.Err == nil)
	if m.handling != nil {
		m.handling.Observe(seconds)
	}
	if m.duration != nil {
		m.duration.Observe(seconds)
	}
	requests := m.requests
	if r, ok := call.Request.(*pb.TxnRequest); ok && m.reads[0] != nil && rpcinfo.IsReadOnlyTxn(r) {
		requests = m.reads
	}
	if requests[success] != nil {
		requests[success].Observe(seconds)
	}
	if call.Method == pb.Cluster_MemberPromote_FullMethodName {
		if call.Err == nil {
			c.promoted.Inc()
		} else {
			c.promoteFailed.WithLabelValues(code.String()).Inc()
		}
	}
}

// countedStream counts the messages of a streaming RPC.
type countedStream struct {
	grpc.ServerStream
	method   *MethodMetrics
	failures *prometheus.CounterVec
}

// SendMsg implements grpc.ServerStream.
func (s *countedStream) SendMsg(m any) error {
	err := s.ServerStream.SendMsg(m)
	s.count(&s.method.sent, "send", err)
	return err
}

// RecvMsg implements grpc.ServerStream.
func (s *countedStream) RecvMsg(m any) error {
	err := s.ServerStream.RecvMsg(m)
	s.count(&s.method.received, "receive", err)
	return err
}

// count counts a message or its failure. A client that disconnects is not a failure.
func (s *countedStream) count(messages *atomic.Uint64, direction string, err error) {
	switch {
	case err == nil:
		messages.Add(1)
	case s.method.Label != "" && !errors.Is(err, io.EOF) && s.Context().Err() == nil:
		s.failures.WithLabelValues(direction, s.method.Label).Inc()
	}
}

// ObserveRange records the latency and the result of a read from the store.
func (m *Metrics) ObserveRange(started time.Time, err error) {
	if m.ranges[0] != nil {
		m.ranges[btoi(err == nil)].Observe(time.Since(started).Seconds())
	}
}

// CountStream returns a stream that counts its messages and failures.
func (c *callMetrics) CountStream(stream grpc.ServerStream, method *MethodMetrics) grpc.ServerStream {
	return &countedStream{stream, method, c.streamFailures}
}
