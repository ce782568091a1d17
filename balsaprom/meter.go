package balsaprom

import (
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/trace"
	"github.com/prometheus/client_golang/prometheus"
)

// timing is where the durations of a part of a member's work go.
type timing struct {
	of     func(labels ...string) prometheus.Observer // by member, and by peer if the part names one
	forget func(labels ...string) bool
	peers  bool
}

// newTimings returns the collectors of all durations, and where each part goes. A part that goes nowhere is a sum.
func newTimings() (all []prometheus.Collector, by map[trace.Part]timing) {
	histogram := func(name, help string, labels ...string) *prometheus.HistogramVec {
		h := prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: name, Help: help, Buckets: prometheus.ExponentialBuckets(0.0001, 2, 20), // to 52 s
		}, append([]string{"member"}, labels...))
		all = append(all, h)
		return h
	}
	own := func(name, help string) timing { return timing{of: histogram(name, help).WithLabelValues} }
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
		return timing{of: func(labels ...string) prometheus.Observer { return waits.WithLabelValues(labels[0], step) }}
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
	own    [trace.Parts]prometheus.Observer // for parts that name no peer; nil for those that go nowhere
	peers  sync.Map                         // toPeer -> prometheus.Observer; to find one by its labels takes longer
}

type toPeer struct {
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
			m.own[part] = t.of(m.member)
		}
	}
	c.meters[member] = m
	return m
}

// Took implements trace.Meter.
func (m *meter) Took(part trace.Part, peer balsa.NodeID, took time.Duration) {
	one := m.own[part]
	if t := m.by[part]; t.peers {
		key := toPeer{part, peer}
		found, ok := m.peers.Load(key)
		if !ok {
			found, _ = m.peers.LoadOrStore(key, t.of(m.member, peer.Hex()))
		}
		one = found.(prometheus.Observer)
	}
	if one != nil {
		one.Observe(took.Seconds())
	}
}

// keep forgets the peers that are no members any more. Otherwise each that was ever there would cost memory.
func (m *meter) keep(isPeer func(series) bool) {
	m.peers.Range(func(key, _ any) bool {
		if of := key.(toPeer); !isPeer(series{m.member, of.peer.Hex()}) {
			m.peers.Delete(key)
			m.by[of.part].forget(m.member, of.peer.Hex())
		}
		return true
	})
}
