package lineage

import (
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// Two plans can each recover the same cluster. For example, n4 is the chosen survivor of a takeover, and its host fails
// before it has started. The operator plans again with n5 and n6. If n4 later starts while it cannot reach those two,
// it serves alone, and dials them as its own members. Neither cluster is the other's successor, so the one that dials
// stops.

// YieldsTo reports whether r's member must stop, because another cluster responds at the address of one of its peers.
func (r Record) YieldsTo(other Record) bool {
	isFenced := Compare(r, Record{Cluster: other.Cluster}).Is(Fenced)
	// Once an operator has changed the members of a cluster, it is the one that is in use.
	isAsPlanned := r.Membership.Change == 0
	// If each cluster dials the other, only one that has never had a second voter stops. Otherwise both would.
	isOnlyVoter := slices.Equal(r.Membership.Voters(), []raft.NodeID{r.Member})
	isDeclaredDead := r.Member != 0 && other.Membership.Absent == r.Member
	isAbandoned := isAsPlanned && (isOnlyVoter || isDeclaredDead)
	//mutant:false 2 rival-recovery-keeps-serving
	//mutant:true 3 established-cluster-yields-to-a-rival
	return isFenced || AreRivals(r.Cluster, other.Cluster) && isAbandoned
}

// AreRivals reports whether two recovered clusters are of the same first cluster and generation.
func AreRivals(a, b uint64) bool {
	return a != b && isRecovered(a) && a>>nonceBits == b>>nonceBits
}
