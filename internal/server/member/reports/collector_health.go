package reports

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/balsa-raft/balsa/internal/health"
)

// readComponents returns a metric with one value for each component of the health signal.
func readComponents(name, help string, value func(*health.Member, health.Component) float64) gaugeSpec {
	return readEach(prometheus.GaugeValue, name, help, func(s *state, emit sink) {
		for c := health.WAL; c < health.Components; c++ {
			emit(value(&s.health.Self, c), c.String())
		}
	}, "component")
}

func (s *state) hasDiskTrouble() bool {
	switch s.health.Self.Stalled {
	case health.WAL, health.StoreWrite, health.StoreRead:
		return true
	}
	return s.node.Disk != nil || s.Disk.Status().IsFull()
}
