package metrics

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/metrics/timeline"
	"github.com/balsa-raft/balsa/trace"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
)

// writeMethods count as writes in the history. Compaction is not among them, because it is slow by design.
var writeMethods = []string{
	pb.KV_Put_FullMethodName, pb.KV_DeleteRange_FullMethodName, pb.KV_Txn_FullMethodName,
	pb.Lease_LeaseGrant_FullMethodName, pb.Lease_LeaseRevoke_FullMethodName,
}

// failureCodes are the status codes that are the cluster's fault and not the client's.
var failureCodes = []codes.Code{codes.Unavailable, codes.DeadlineExceeded, codes.ResourceExhausted, codes.DataLoss}

// abandonedAfter is the wait after which a canceled call has timed out at its client. HTTP carries no deadline, and a
// gRPC client's cancellation usually arrives before its deadline expires here.
const abandonedAfter = time.Second

// CallFailed adds a call that has returned an error to the history's failures, if the cluster is at fault.
func (m *Metrics) CallFailed(call *rpcinfo.Call, inOutage bool) {
	if isFailure(call, inOutage) {
		m.Calls.failed.Observe(call.Took.Seconds())
	}
}

func isFailure(call *rpcinfo.Call, inOutage bool) bool {
	isReadOrWrite := call.Method == pb.KV_Range_FullMethodName || slices.Contains(writeMethods, call.Method)
	// A client that cannot log in never sends its request.
	isBlockedLogin := inOutage && call.Method == pb.Auth_Authenticate_FullMethodName
	code := etcdapi.CodeOf(call.Err)
	isAbandoned := code == codes.Canceled && (inOutage || call.Took >= abandonedAfter)
	return (isReadOrWrite || isBlockedLogin) && (isAbandoned || slices.Contains(failureCodes, code))
}

// Totals returns the counters and histograms that the history samples.
func (m *Metrics) Totals() timeline.Totals {
	t := timeline.Totals{
		Fsync: histogramOf(m.sync), Apply: histogramOf(m.waits[trace.Executing]), RTT: map[uint64]timeline.Histogram{},
		Failed: histogramOf(m.Calls.failed),
	}
	m.ping.cache.Range(func(peer, h any) bool {
		t.RTT[uint64(peer.(balsa.NodeID))] = histogramOf(h)
		return true
	})
	if !m.Calls.registered.Load() { // peers can query before the client services exist
		return t
	}
	for _, name := range writeMethods {
		m.Calls.Methods[name].addTo(&t.Write, &t.Read)
	}
	m.Calls.Methods[pb.KV_Range_FullMethodName].addTo(&t.Read, &t.Read)
	return t
}

// addTo adds the latencies of a method's successful requests and read-only transactions. With the others, an outage
// would show as throughput.
func (m *MethodMetrics) addTo(requests, reads *timeline.Histogram) {
	if m != nil {
		requests.Add(m.requests[btoi(true)].histogram())
		reads.Add(m.reads[btoi(true)].histogram())
	}
}

func (l *lazyObserver) histogram() timeline.Histogram {
	if l == nil || l.observer.Load() == nil {
		return timeline.Histogram{}
	}
	return histogramOf(*l.observer.Load())
}

// histogramOf converts a histogram whose bucket bounds double.
func histogramOf(observer any) (h timeline.Histogram) {
	var value dto.Metric
	if metric, ok := observer.(prometheus.Metric); !ok || metric.Write(&value) != nil {
		return h
	}
	buckets := value.Histogram.Bucket
	h.First, h.Bounded = time.Duration(buckets[0].GetUpperBound()*1e9), uint8(len(buckets))
	h.Sum = time.Duration(uint64(value.Histogram.GetSampleSum()*1e6) * 1e3) // wraps around, and does not saturate
	var below uint64
	for i, b := range buckets {
		h.Counts[i], below = uint32(b.GetCumulativeCount()-below), b.GetCumulativeCount()
	}
	h.Counts[len(buckets)] = uint32(value.Histogram.GetSampleCount() - below)
	return h
}

// ObserveTransfer is called by the node when it learns that a leadership transfer starts a term.
func (m *Metrics) ObserveTransfer(term balsa.Term) { m.transferTerm.Store(uint64(term)) }

// Transferred reports whether the latest leadership transfer started this term.
func (m *Metrics) Transferred(term uint64) bool { return m.transferTerm.Load() == term }
