package process

import (
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// meetCluster is called when a server of another cluster responds at a peer's address.
func (p *Process) meetCluster(cluster uint64) {
	// First, or a sole voter would acknowledge writes while the queries wait.
	p.Host.MeetCluster(lineage.Record{Cluster: cluster})
	own := p.Host.Identity()
	runsBesideRival := p.Host.Err() == nil && lineage.AreRivals(own.ClusterID, cluster)
	if runsBesideRival && p.isUnlistedIn(cluster) {
		rival := lineage.Record{Cluster: cluster, Membership: lineage.Membership{Absent: own.Member}}
		p.Host.MeetCluster(rival)
	}
}

// isUnlistedIn reports whether a member of that cluster, at a learner's address, has a configuration without this
// member. Only a learner can have left for another recovery: a voter has the state, so its plan cannot be aborted.
func (p *Process) isUnlistedIn(cluster uint64) bool {
	var addresses []string
	for _, m := range p.Members.Configuration().Members {
		if m.Suffrage == raft.Learner {
			addresses = append(addresses, m.Address)
		}
	}
	replies := peerquery.AskAll(addresses, func(address string) (peerquery.Lookup, error) {
		return peerquery.At(p.Ctx, p.Transport, address).FindID(p.Host.Identity().Member)
	})
	for _, r := range replies {
		hasConfiguration := r.Err == nil && r.Value.Cluster == cluster && r.Value.Version > 0
		//mutant:false rival-with-two-voters-keeps-serving
		if hasConfiguration && r.Value.Member == 0 {
			return true
		}
	}
	return false
}
