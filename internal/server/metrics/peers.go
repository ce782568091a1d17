package metrics

import (
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// perPeer is a metric with a series for each peer. It caches them, because a lookup by label takes longer than an
// observation.
type perPeer struct {
	vec    *prometheus.MetricVec
	lookUp func(labels ...string) prometheus.Observer
	cache  sync.Map // balsa.NodeID -> prometheus.Observer
}

func (m *Metrics) peerHistograms(name, help string, buckets []float64, label string) *perPeer {
	vec := m.histograms(name, help, buckets, label)
	return m.addPerPeer(vec.MetricVec, vec.WithLabelValues)
}

// peerCounters returns counters, to which an observation adds its value.
func (m *Metrics) peerCounters(name, help, label string) *perPeer {
	vec := m.counters(name, help, label)
	return m.addPerPeer(vec.MetricVec, func(labels ...string) prometheus.Observer {
		return prometheus.ObserverFunc(vec.WithLabelValues(labels...).Add)
	})
}

func (m *Metrics) addPerPeer(vec *prometheus.MetricVec, lookUp func(...string) prometheus.Observer) *perPeer {
	p := &perPeer{vec: vec, lookUp: lookUp}
	m.perPeers = append(m.perPeers, p)
	return p
}

func (p *perPeer) observe(peer balsa.NodeID, v float64) {
	o, ok := p.cache.Load(peer)
	if !ok {
		o, _ = p.cache.LoadOrStore(peer, p.lookUp(etcdapi.HexID(uint64(peer))))
	}
	o.(prometheus.Observer).Observe(v)
}

func (p *perPeer) retain(members []node.Member) {
	p.cache.Range(func(peer, _ any) bool {
		id := peer.(balsa.NodeID)
		isMember := slices.ContainsFunc(members, func(m node.Member) bool { return m.ID == id })
		if !isMember {
			p.cache.Delete(id)
			p.vec.DeleteLabelValues(etcdapi.HexID(uint64(id)))
		}
		return true
	})
}

// TrackMembers sets the source of the cluster's members. From then on, the metrics omit peers that are not among them.
func (m *Metrics) TrackMembers(current func() []node.Member) { m.members.Store(&current) }

// prunePeers deletes the series of removed members, which would accumulate over the life of a cluster.
func (m *Metrics) prunePeers() {
	current := m.members.Load()
	if current == nil {
		return
	}
	members := (*current)()
	if len(members) == 0 { // a member that receives its first snapshot would lose its count of failures
		return
	}
	for _, p := range m.perPeers {
		p.retain(members)
	}
}
