package recovery

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// Peer is a server that runs at the address of an old member, and how it identifies itself.
type Peer struct {
	lineage.Lookup
	HasLeader bool // only known of a member of the old cluster
}

// ServingCluster returns a cluster that already serves in place of the plan's, or zero: the old one, or one that was
// recovered from it. A minority of the old members does not serve, and is fenced.
func (p *Plan) ServingCluster(peers []Peer) ID {
	if i := slices.IndexFunc(peers, func(peer Peer) bool { return p.IsStartedRecovery(peer.Lookup) }); i >= 0 {
		return ID(peers[i].Cluster)
	}
	old := slices.DeleteFunc(slices.Clone(peers), func(peer Peer) bool { return !p.isOldMember(peer) })
	hasLeader := slices.ContainsFunc(old, func(peer Peer) bool { return peer.HasLeader })
	// A quorum that has just returned is about to elect a leader.
	hasQuorum := p.Chosen().main().mayHaveCommitted(func(id ID) bool {
		return slices.ContainsFunc(old, func(peer Peer) bool { return ID(peer.Member) == id })
	})
	if hasLeader || hasQuorum {
		return p.Chosen().Cluster
	}
	return 0
}

// IsStartedRecovery reports whether a server belongs to a cluster that this plan or another one has recovered from the
// old cluster. A survivor that runs 0.6.0 also responds while it waits for that cluster, but has no configuration.
func (p *Plan) IsStartedRecovery(server lineage.Lookup) bool {
	return lineage.IsRecoveredFrom(server.Cluster, uint64(p.Chosen().Cluster)) && server.Version > 0
}

// isOldMember is false for a member that has restarted with an empty disk. Two of those bootstrap the old cluster's ID
// again, and elect a leader, but have none of its data.
func (p *Plan) isOldMember(peer Peer) bool {
	record := lineage.Record{Member: peer.Member, Incarnation: peer.Incarnation}
	hasOtherDirectory := record.Contradicts(p.Chosen().record(), raft.NodeID(peer.Member))
	return ID(peer.Cluster) == p.Chosen().Cluster && !hasOtherDirectory
}

// OtherAddresses returns the peer addresses of the old cluster's members, except for one.
func (p *Plan) OtherAddresses(except ID) (addresses []string) {
	for _, m := range p.Chosen().main().Members {
		if m.ID != except && m.Address != "" {
			addresses = append(addresses, m.Address)
		}
	}
	return addresses
}

// VoterAddresses is OtherAddresses for the voters after a takeover.
func (p *Plan) VoterAddresses(except ID) (addresses []string) {
	for _, m := range p.Chosen().main().Members {
		if m.ID != except && m.Address != "" && slices.Contains(p.Voters, m.ID) {
			addresses = append(addresses, m.Address)
		}
	}
	return addresses
}
