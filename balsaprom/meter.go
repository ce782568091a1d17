package balsaprom

import (
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/trace"
	"github.com/prometheus/client_golang/prometheus"
)

// timing is the Prometheus metric that records the durations of one trace.Part.
type timing struct {
	get          func(labels ...string) prometheus.Observer // labels: the member and, if peers is set, the peer
	deleteSeries func(labels ...string) bool
	peers        bool
}

// newTimings returns all duration collectors, and the metric for each part. Parts that are sums of others have none.
func newTimings() (all []prometheus.Collector, by map[trace.Part]timing) {
	histogram := func(name, help string, labels ...string) *prometheus.HistogramVec {
		h := prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(0.0001, 2, 20), // to 52 s
		}, append([]string{"member"}, labels...))
		all = append(all, h)
		return h
	}
	own := func(name, help string) timing { return timing{get: histogram(name, help).WithLabelValues} }
	ofPeer := func(name, help string) timing {
		h := histogram(name, help, "peer")
		return timing{h.WithLabelValues, h.DeleteLabelValues, true}
	}
	failures := func(name, help string) timing {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, []string{"member", "peer"})
		all = append(all, c)
		return timing{func(labels ...string) prometheus.Observer {
			one := c.WithLabelValues(labels...)
			return prometheus.ObserverFunc(func(float64) { one.Inc() })
		}, c.DeleteLabelValues, true}
	}
	waits := histogram("balsa_write_wait_seconds", "Latency of each stage of a write.", "step")
	wait := func(step string) timing {
		return timing{get: func(labels ...string) prometheus.Observer { return waits.WithLabelValues(labels[0], step) }}
	}
	return all, map[trace.Part]timing{
		trace.Gathering: wait("gather"), trace.Storing: wait("disk"),
		trace.Agreeing: wait("majority"), trace.Executing: wait("apply"),
		trace.Writing: own("balsa_log_write_seconds", "Latency of writing a batch to the WAL."),
		trace.Syncing: own("balsa_log_sync_seconds", "Latency of WAL fsyncs."),
		trace.Stalling: own("balsa_stall_seconds",
			"Duration of stalls of this member while it was leader: its CPUs were busy, or the host was paused."),
		trace.Snapshotting: own("balsa_snapshot_write_seconds",
			"Time taken to write a snapshot, including pauses that yield to other work."),
		trace.Ping: ofPeer("balsa_peer_round_trip_seconds", "Round-trip time of pings to a peer."),
		trace.Acknowledging: ofPeer("balsa_peer_acknowledge_seconds",
			"Time this leader waited for a peer to make entries durable."),
		trace.Sending:   ofPeer("balsa_snapshot_send_seconds", "Time taken to send a snapshot to a peer."),
		trace.Receiving: ofPeer("balsa_snapshot_receive_seconds", "Time taken to receive a snapshot."),
		trace.SendingFailed: failures("balsa_snapshot_send_failures_total",
			"Snapshots that failed to be sent to a peer."),
		trace.ReceivingFailed: failures("balsa_snapshot_receive_failures_total",
			"Snapshots from a peer that could not be stored."),
	}
}

// meter is the trace.Meter of one member.
type meter struct {
	member string
	by     map[trace.Part]timing
	own    [trace.Parts]prometheus.Observer // for parts without a peer; nil if the part has no metric
	peers  sync.Map                         // caches peerKey -> prometheus.Observer; a lookup by labels is slower
}

type peerKey struct {
	part trace.Part
	peer balsa.NodeID
}

// Meter returns the value for a member's balsa.Config.Meter. It returns the same one for each restart.
func (c *Collector) Meter(member balsa.NodeID) trace.Meter {
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.meters[member]; m != nil {
		return m
	}
	m := &meter{member: member.Hex(), by: c.timings}
	for part, t := range c.timings {
		if !t.peers {
			m.own[part] = t.get(m.member)
		}
	}
	c.meters[member] = m
	return m
}

// Took implements trace.Meter.
func (m *meter) Took(part trace.Part, peer balsa.NodeID, took time.Duration) {
	one := m.own[part]
	if t := m.by[part]; t.peers {
		key := peerKey{part, peer}
		found, ok := m.peers.Load(key)
		if !ok {
			found, _ = m.peers.LoadOrStore(key, t.get(m.member, peer.Hex()))
		}
		one = found.(prometheus.Observer)
	}
	if one != nil {
		one.Observe(took.Seconds())
	}
}

// prunePeers deletes the series of peers that are no longer members, which would otherwise leak memory.
func (m *meter) prunePeers(isPeer func(series) bool) {
	m.peers.Range(func(key, _ any) bool {
		if of := key.(peerKey); !isPeer(series{m.member, of.peer.Hex()}) {
			m.peers.Delete(key)
			m.by[of.part].deleteSeries(m.member, of.peer.Hex())
		}
		return true
	})
}
