package lineage

import "github.com/balsa-raft/balsa/raft"

// A cluster can outlive all directories of its initial members: after a switchover, a takeover or their replacement.
// If those hosts bootstrap again, they meet no survivor that they know. Only members that were added later dial them.

// IsInitialCluster reports whether r's directory has bootstrapped its cluster from nothing, or is about to, and that
// cluster still has its initial voters. Any other cluster has a history of its own, and no unknown peer displaces it.
func (r Record) IsInitialCluster() bool {
	isUnchanged := r.Membership.Change == 0 || r.Alone
	isAboutToBootstrap := r.Membership.Index == 0 && r.listing(r) == unrecorded
	return !r.hasInheritedData() && isUnchanged && (r.listing(r) == thisDirectory || isAboutToBootstrap)
}

func (r Record) hasInheritedData() bool { return len(r.Previous) > 0 || r.Migration.Index != 0 }

// Lists reports whether r's configuration has a member.
func (r Record) Lists(member raft.NodeID) bool { return r.Membership.find(member).ID != 0 }

// Address returns the peer address that r's configuration has for r's member.
func (r Record) Address() string { return r.Membership.find(r.Member).Address }

// Rival returns the member that the other cluster has at r's address, if that is not r's directory, or zero. The other
// record must have that member. It counts only if r is an initial cluster that has never had the other's member, and
// the other cluster continues r's.
func (r Record) Rival(other Record) raft.Member {
	var none raft.Member
	if !r.IsInitialCluster() || r.listing(other) != absent {
		return none
	}
	rival := other.Membership.at(r.Address())
	isOtherMember := rival.ID != r.Member
	hasOtherDirectory := rival.Incarnation != 0 && rival.Incarnation != r.Incarnation
	switch {
	case other.Cluster == r.Cluster && (isOtherMember || hasOtherDirectory):
		return rival
	// A cluster that was recovered from a copy, as for a rehearsal, lists the original members at their addresses.
	case compareClusters(r, other).Is(Fenced) && isOtherMember && hasOtherDirectory:
		return rival
	// After a restore, only the member's ID and its address show that the cluster had the same settings.
	//mutant:true 1 any-cluster-displaces-an-established-one
	case r.HeedsOtherClusters && !IsDrill(other.Cluster) && !isOtherMember && hasOtherDirectory:
		return rival
	}
	return none
}

// IsDisplacedBy reports whether the other cluster has a Rival for r, and lacks the directories of a quorum of r's
// voters, including r's own. The other record must have all of r's members that its configuration has.
//
// As in differInQuorum, a directory that has missed the replacement of itself and of a quorum counts too.
func (r Record) IsDisplacedBy(other Record) bool {
	isLacking := func(m raft.Member) bool { return !other.Lists(m.ID) || r.Contradicts(other, m.ID) }
	lacksSelf := isLacking(raft.Member{ID: r.Member})
	return r.Rival(other).ID != 0 && lacksSelf && IsQuorum(r.Membership.Configuration, isLacking)
}

// at returns zero if no member has the address.
func (m Membership) at(address string) raft.Member {
	for _, member := range m.Members {
		if address != "" && member.Address == address {
			return member
		}
	}
	return raft.Member{}
}
