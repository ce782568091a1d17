package reports

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// isReplica leaves out a voter that is being demoted: the quorum of the old voters still depends on it.
func isReplica(m node.Member) bool { return etcdapi.IsReplica(m) && !m.Leaving }

func (s *state) listsReplica(id balsa.NodeID) bool {
	return slices.ContainsFunc(s.node.Members, func(m node.Member) bool { return m.ID == id && isReplica(m) })
}

// replicaLags yields what each replica has not stored, if this member is the leader.
func (s *state) replicaLags(yield func(node.PeerStatus, diagnosis.Lag) bool) {
	for _, p := range s.node.Peers {
		if !s.listsReplica(p.ID) {
			continue
		}
		if lag, known := s.sampler.commits.unstored(s.node, p); known && !yield(p, lag) {
			return
		}
	}
}

func (s *state) addLags(r *diagnosis.Report) {
	if s.listsReplica(s.node.ID) {
		r.Unapplied = new(s.sampler.commits.unapplied(s.node))
	}
	for p, lag := range s.replicaLags {
		if i := slices.IndexFunc(r.Peers, func(o diagnosis.Peer) bool { return o.ID == diagnosis.ID(p.ID) }); i >= 0 {
			r.Peers[i].Unstored = &lag
		}
	}
}

func emitReplicaLags(s *state, emit sink) {
	for p, lag := range s.replicaLags {
		emit(lag.Seconds, etcdapi.HexID(uint64(p.ID)))
	}
}

// readTakeoverLoss returns a metric about the most advanced replica that responds. Without one, it has no value.
func readTakeoverLoss(name, help string, value func(diagnosis.Lag) float64) gaugeSpec {
	return readEach(prometheus.GaugeValue, name, help, func(s *state, emit sink) {
		var lags []diagnosis.Lag
		for p, lag := range s.replicaLags {
			if p.Active && p.MatchIndex > 0 {
				lags = append(lags, lag)
			}
		}
		if len(lags) > 0 {
			emit(value(slices.MinFunc(lags, diagnosis.Lag.Compare)))
		}
	})
}
