package survey

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// JudgeLeaderless returns OtherCluster for a running voter that cannot get a quorum, because its peers serve in a
// cluster with another ID. Either it has missed their restore, or it was restored alone. own needs a Membership.
func JudgeLeaderless(own Own, s Survey) Verdict {
	isOther := func(r Reply) bool {
		// The handshake fences a member beside a recovery, and that is permanent.
		isRecovery := own.relationTo(r).Is(lineage.Fenced) || lineage.AreRivals(own.Cluster, r.Cluster)
		return r.HasLog() && r.Cluster != own.Cluster && !isRecovery && !lineage.IsDrill(r.Cluster)
	}
	mayVote := func(m raft.Member) bool { return m.ID == own.Member || !isOther(s.At(m.Address)) }
	self, _ := own.Membership.Member(own.Member)
	//mutant:false 3 one-peer-of-another-cluster-stops-a-member
	if own.HasLeader || self.Suffrage != raft.Voter || lineage.IsQuorum(own.Membership.Configuration, mayVote) {
		return Verdict{Peers: startup.Silent}
	}
	// Without a common member, the peers may just be down, and their addresses in other use.
	r, ok := s.Find(func(r Reply) bool {
		return isOther(r) && r.HasLeader && (own.listingBy(r).Member != 0 || own.Lists(r.Member))
	})
	if !ok {
		return Verdict{Peers: startup.Silent}
	}
	return own.verdictBy(r, startup.OtherCluster, "")
}

// LeaderlessError is the error of a server for which JudgeLeaderless has returned OtherCluster.
func (v Verdict) LeaderlessError(own Own, dir string) error {
	return fmt.Errorf("%s has a member of cluster %x, but its peers, such as %s, serve cluster %x: not all members "+
		"were restored from the same backup, or forced into a new cluster. If you are restoring all, do that, and "+
		"then start this server again. Otherwise %w", dir, own.Cluster, v.By.Address, v.By.Cluster,
		remedy.Do(remedy.Rejoin, "move its data directory aside, and start it with --join and --auto-replace. "+
			"Keep that directory: it may have writes that the others lack").Err())
}
