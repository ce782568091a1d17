package starter

import (
	"context"
	"strings"

	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// askAsFenced checks that the cluster to join was recovered from the directory's. The member list is linearizable, so
// that cluster also has a quorum.
func (s *starter) askAsFenced(ctx context.Context) (response, error) {
	all, endpoint, err := s.toJoin(s.joinTimeout()).members(ctx)
	if err != nil {
		return s.failedCall(err)
	}
	hasFenced := all.Cluster == s.step.State.Successor // it may be a rival recovery
	if !hasFenced && !s.compareCluster(all.Cluster).Is(lineage.Fenced) {
		return negative(startup.OtherCluster, "%s is in cluster %x: replace --join %s by the client URLs of the new "+
			"cluster", endpoint, all.Cluster, strings.Join(s.JoinEndpoints, ",")), nil
	}
	return response{peers: startup.Successor, cluster: all.Cluster}, nil
}
