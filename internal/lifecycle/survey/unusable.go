package survey

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// successorIn returns a member of a cluster that was recovered from the directory's.
func (own Own) successorIn(s Survey) (Reply, bool) {
	return s.Newest(func(r Reply) bool { return own.relationTo(r).Is(lineage.Fenced) })
}

// judgeReplacement checks that this server is the member that owns an unusable directory. If the directory has lost its
// identity, the server is the member at its address.
func judgeReplacement(own Own, s Survey) Verdict {
	if r, ok := own.successorIn(s); ok {
		return own.verdictBy(r, startup.Successor, "")
	}
	foreign, _ := s.Newest(anyPeer)
	r, ok := s.Newest(func(r Reply) bool { return r.HasLog() && r.Cluster == cmp.Or(own.Cluster, r.Cluster) })
	switch listed := own.listingBy(r); {
	case len(s.Replies) == 0:
		return Verdict{Peers: startup.None}
	case !ok && own.relationTo(foreign).Is(lineage.Successor):
		return own.verdictBy(foreign, startup.Silent, Predecessor)
	case !ok && foreign.HasLog():
		return own.verdictBy(foreign, startup.Silent, Unrelated)
	case !ok:
		return Verdict{Peers: startup.Silent}
	//mutant:true clone-replaces-its-original
	case listed.Member != 0 && listed.Member == cmp.Or(own.Member, listed.Member):
		return own.verdictBy(r, startup.Known, "")
	case own.Member == 0 || r.FindID(own.Member).Member == 0:
		return own.verdictBy(r, startup.Silent, NotListed)
	}
	return own.verdictBy(r, startup.Unlisted, "")
}

// judgeRepair finds out whether a missing WAL could be repaired now. If it is not known where the log ended, the member
// cannot vote until a leader has reported that position. A majority that started such a repair would never elect one.
func judgeRepair(own Own, s Survey) Verdict {
	isSecond := func(r Reply) bool { // the unmounted WAL may be the first cluster's only one
		theirs := r.RecordFor(lineage.Record{Member: own.Member})
		if listed := r.FindID(own.Member); !r.HasLog() && listed.Member != 0 { // that bootstrap has just started
			theirs.Membership.Members = []raft.Member{{ID: own.Member}}
		}
		return r.Cluster == own.Cluster && lineage.Compare(own.Record, theirs).Is(lineage.OtherBootstrap)
	}
	canRepair := func(r Reply) bool {
		hasRemovedIt := r.FindID(own.Member).Member == 0 // no leader will ever report to it
		isMember := r.HasLog() && r.Cluster == own.Cluster && !isSecond(r)
		return isMember && (own.KnowsLogEnd || r.HasLeader || hasRemovedIt)
	}
	if r, ok := own.successorIn(s); ok {
		return own.verdictBy(r, startup.Successor, "")
	}
	if r, ok := s.Newest(canRepair); ok {
		return own.verdictBy(r, startup.Known, "")
	}
	if !slices.ContainsFunc(own.Membership.Members, func(m raft.Member) bool { return m.ID != own.Member }) {
		return Verdict{Peers: startup.None}
	}
	if r, ok := s.Newest(isSecond); ok {
		return own.verdictBy(r, startup.Silent, SecondBootstrap)
	}
	return Verdict{Peers: startup.Silent}
}

// judgeSecondBootstrap finds the original cluster of a directory that has bootstrapped a second one.
func judgeSecondBootstrap(own Own, s Survey) Verdict {
	// Its leader could commit the replacement too, and no peer stops a cluster whose members have changed.
	isSecond := func(r Reply) bool { return own.servesWith(r) == own.Incarnation }
	if r, ok := s.Newest(isSecond); ok {
		return own.verdictBy(r, startup.OtherCluster, "")
	}
	if r, ok := s.Newest(own.IsOriginal); ok {
		return own.verdictBy(r, startup.Known, "")
	}
	return Verdict{Peers: startup.Silent}
}

// IsOriginal reports whether a peer serves in the cluster that this directory has bootstrapped again.
func (own Own) IsOriginal(r Reply) bool {
	directory := own.servesWith(r)
	return directory != 0 && directory != own.Incarnation
}

// servesWith returns the directory that a peer with a leader has in this server's place, or zero.
func (own Own) servesWith(r Reply) (incarnation uint64) {
	if !r.HasLeader || r.Cluster != own.Cluster && !lineage.IsRecoveredFrom(r.Cluster, own.Cluster) {
		return 0
	}
	return own.listingBy(r).Incarnation
}

// judgePending finds out whether the cluster of a recovery has started. It is for the survivors that the plan has not
// chosen: the chosen one has to compare its peers with the plan.
func judgePending(own Own, s Survey) Verdict {
	// Without a log, the peer has not heard from the chosen survivor.
	_, hasStarted := s.Find(func(r Reply) bool { return r.Cluster == own.Cluster && r.HasLog() })
	if hasStarted || slices.ContainsFunc(s.Callers, func(c Caller) bool { return c.Cluster == own.Cluster }) {
		return Verdict{Peers: startup.Expected}
	}
	return Verdict{Peers: startup.Silent}
}
