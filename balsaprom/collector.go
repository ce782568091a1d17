package balsaprom

import (
	"maps"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/trace"
	"github.com/prometheus/client_golang/prometheus"
)

// Node is the part of balsa.Node that a Collector uses.
type Node interface {
	Status() balsa.Status
	Metrics(to trace.Sink)
}

// Collector is a prometheus.Collector for any number of nodes. It reads their metrics on each scrape.
type Collector struct {
	metrics   []descriptor
	durations []prometheus.Collector
	timings   map[trace.Part]timing

	mu     sync.Mutex
	nodes  []memberNode
	meters map[balsa.NodeID]*meter
}

// descriptor is a metric with its Prometheus description and value type.
type descriptor struct {
	trace.Metric
	desc *prometheus.Desc
	kind prometheus.ValueType
}

// memberNode is a node and the label of its member.
type memberNode struct {
	Node
	member string
}

// New returns a collector without nodes.
func New() *Collector {
	c := &Collector{meters: map[balsa.NodeID]*meter{}}
	c.durations, c.timings = newTimings()
	for _, m := range balsa.Metrics() {
		labels, kind := []string{"member"}, prometheus.GaugeValue
		if m.Label != "" {
			labels = append(labels, m.Label)
		}
		if m.Counter {
			kind = prometheus.CounterValue
		}
		c.metrics = append(c.metrics, descriptor{m, prometheus.NewDesc(m.Name, m.Help, labels, nil), kind})
	}
	return c
}

// Add exports a node's metrics, until Remove.
func (c *Collector) Add(n Node) {
	member := n.Status().ID.Hex()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = append(c.nodes, memberNode{n, member})
}

// Remove undoes Add. Call it when the node is closed.
func (c *Collector) Remove(n Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = slices.DeleteFunc(c.nodes, func(a memberNode) bool { return a.Node == n })
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(all chan<- *prometheus.Desc) {
	for _, m := range c.metrics {
		all <- m.desc
	}
	for _, d := range c.durations {
		d.Describe(all)
	}
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(all chan<- prometheus.Metric) {
	c.mu.Lock()
	nodes, meters := slices.Clone(c.nodes), slices.Collect(maps.Values(c.meters))
	c.mu.Unlock()
	read := sums{}
	for _, n := range nodes {
		n.Metrics(memberSink{read, n.member})
	}
	for _, m := range c.metrics {
		for of, value := range read[m.Name] {
			labels := []string{of.member}
			if m.Label != "" {
				labels = append(labels, of.label)
			}
			all <- prometheus.MustNewConstMetric(m.desc, m.kind, value, labels...)
		}
	}
	for _, m := range meters {
		m.prunePeers(func(peer series) bool {
			_, running := read["balsa_groups"][series{m.member, ""}]
			_, connected := read["balsa_peer_connected"][peer]
			return connected || !running
		})
	}
	for _, d := range c.durations {
		d.Collect(all)
	}
}

// series identifies one time series of a metric by its label values.
type series struct{ member, label string }

// sums holds the aggregated values of all nodes, by metric name.
type sums map[string]map[series]float64

// memberSink is a trace.Sink that adds one node's values to its member's sums.
type memberSink struct {
	sums
	member string
}

// Value implements trace.Sink.
func (f memberSink) Value(m trace.Metric, label string, value float64) {
	all := f.sums[m.Name]
	if all == nil {
		all = map[series]float64{}
		f.sums[m.Name] = all
	}
	of := series{f.member, label}
	if m.Shared {
		all[of] = max(all[of], value) // a member's nodes all report the same shared value
	} else {
		all[of] += value
	}
}
