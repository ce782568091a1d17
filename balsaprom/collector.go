package balsaprom

import (
	"maps"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/trace"
	"github.com/prometheus/client_golang/prometheus"
)

// Node is what a Collector needs of a balsa.Node.
type Node interface {
	Status() balsa.Status
	Metrics(to trace.Sink)
}

// Collector is a prometheus.Collector for any number of nodes. It reads their metrics on each scrape.
type Collector struct {
	metrics   []described
	durations []prometheus.Collector
	timings   map[trace.Part]timing

	mu     sync.Mutex
	nodes  []added
	meters map[balsa.NodeID]*meter
}

// described is a metric as Prometheus knows it.
type described struct {
	trace.Metric
	desc *prometheus.Desc
	kind prometheus.ValueType
}

// added is a node with the member that it belongs to.
type added struct {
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
		c.metrics = append(c.metrics, described{m, prometheus.NewDesc(m.Name, m.Help, labels, nil), kind})
	}
	return c
}

// Add exports a node's metrics, until Remove.
func (c *Collector) Add(n Node) {
	member := n.Status().ID.Hex()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = append(c.nodes, added{n, member})
}

// Remove undoes Add. Call it when the node is closed.
func (c *Collector) Remove(n Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = slices.DeleteFunc(c.nodes, func(a added) bool { return a.Node == n })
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
		n.Metrics(from{read, n.member})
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
		m.keep(func(peer series) bool {
			_, running := read["balsa_groups"][series{m.member, ""}]
			_, connected := read["balsa_peer_connected"][peer]
			return connected || !running
		})
	}
	for _, d := range c.durations {
		d.Collect(all)
	}
}

// series is one of a metric's.
type series struct{ member, label string }

// sums are the values of all nodes, by the name of the metric.
type sums map[string]map[series]float64

// from is a trace.Sink that adds the values of one of a member's nodes.
type from struct {
	sums
	member string
}

// Value implements trace.Sink.
func (f from) Value(m trace.Metric, label string, value float64) {
	all := f.sums[m.Name]
	if all == nil {
		all = map[series]float64{}
		f.sums[m.Name] = all
	}
	of := series{f.member, label}
	if m.Shared {
		all[of] = max(all[of], value) // each node tells the same, a moment later
	} else {
		all[of] += value
	}
}
