package starter

import (
	"context"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// askAsDuplicate finds the original cluster of a directory that has bootstrapped a second one. The settings may name
// none of its members, but they keep dialing this server.
func (s *starter) askAsDuplicate(ctx context.Context) response {
	own := s.step.State
	s.original = nil
	var original []string
	for _, reply := range s.askAt(ctx, slices.Concat(s.seek(ctx), s.allCallers()), s.askTimeout()) {
		listed := reply.Value
		if reply.Err != nil || !isSameOrRecovered(listed.Cluster, own.ClusterID) || !s.hasQuorum(ctx, reply) {
			continue
		}
		// Its leader could commit the replacement too, and no peer stops a cluster whose members have changed.
		if listed.Incarnation == own.Incarnation {
			return negative(startup.OtherCluster, "the second cluster is still running at %s, which the original one "+
				"has not reached yet", reply.Address)
		}
		if listed.Incarnation != 0 {
			original = append(original, reply.Address)
		}
	}
	if len(original) == 0 {
		return response{peers: startup.Silent}
	}
	s.original = original
	return response{peers: startup.Known}
}

// hasQuorum asks whether a peer has a leader that lists the member in its reply.
func (s *starter) hasQuorum(ctx context.Context, reply peerReply) bool {
	ctx, cancel := context.WithTimeout(ctx, s.joinTimeout())
	defer cancel()
	a, _ := s.peerAt(ctx, reply.Address).Replace(peerquery.Replace{
		Member: reply.Value.Member, Cluster: reply.Value.Cluster,
	})
	return a.State.HasQuorum()
}

// allCallers returns the addresses of the members of any cluster that have dialed this one while it waits.
func (s *starter) allCallers() (addresses []string) {
	for _, h := range s.waiter.Callers() {
		addresses = append(addresses, h.Address)
	}
	return addresses
}

// isSameOrRecovered reports whether a cluster is the first one, or was recovered from it.
func isSameOrRecovered(cluster, first uint64) bool {
	return cluster == first || lineage.IsRecoveredFrom(cluster, first)
}

// isOtherBootstrap reports whether the members of a roster with the directory's cluster ID have bootstrapped that
// cluster again. They then do not list this member, although nobody has removed it.
func (s *starter) isOtherBootstrap(ctx context.Context, all Roster) bool {
	report, err := s.readLog()
	isListed := func(m raft.Member) bool { return all.has(uint64(m.ID)) }
	if err != nil || lineage.IsQuorum(report.Members(), isListed) { // its own voters may have removed it
		return false
	}
	var theirs raft.Configuration
	for _, m := range all.Members {
		member := raft.Member{ID: raft.NodeID(m.ID), Suffrage: raft.Voter}
		if m.IsLearner {
			member.Suffrage = raft.Learner
		}
		theirs.Members = append(theirs.Members, member)
	}
	replies := askAll(ctx, all.peerAddresses(s.ID), s.askTimeout(), s.identify)
	for i, m := range theirs.Members {
		isMember := func(a peerReply) bool { return a.Value.Cluster == all.Cluster && a.Value.Member == m.ID }
		if j := slices.IndexFunc(replies, isMember); j >= 0 {
			theirs.Members[i].Incarnation = replies[j].Value.Incarnation
		}
	}
	own := s.step.State.Record().WithMembers(report.Members())
	other := lineage.Record{Cluster: all.Cluster}.WithMembers(theirs)
	return lineage.Compare(own, other).Proves(lineage.OtherBootstrap)
}
