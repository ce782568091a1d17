package starter

import (
	"context"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// askAboutDirectory compares a usable data directory with the peers in the settings.
func (s *starter) askAboutDirectory(ctx context.Context) response {
	if r := s.askForRival(ctx); r.peers == startup.OtherCluster || len(s.JoinEndpoints) == 0 {
		return r
	}
	return s.askClusterToJoin(ctx)
}

// askForRival looks for another cluster in --initial-cluster. The running member goes on with that, so only a sole
// voter, which would serve at once, waits for a silent peer.
func (s *starter) askForRival(ctx context.Context) response {
	own := s.own()
	if s.ListenPeer == endpoint.Nowhere { // an application reads a copy, whose cluster may be running
		return response{peers: startup.None}
	}
	config := survey.Config{Patience: survey.Brief, IsEnough: own.IsAcceptedBy}
	if _, err := datadir.AloneFile.Read(vfs.OS(), s.step.State.Dir); err == nil && len(own.Previous) == 0 {
		own.Alone, config.Patience = true, survey.Usual
	}
	taken := s.survey(ctx, config, own, own.RivalAddresses())
	_, isAccepted := taken.Find(own.IsAcceptedBy)
	if _, hasPeer := taken.Find(survey.Reply.HasLog); hasPeer && !isAccepted {
		log, err := s.readLog()
		if err != nil { // the start repairs the log, or reports the error
			return response{peers: startup.Silent}
		}
		own.Record = own.WithMembers(log.Members())
		if v := survey.Judge(own, taken); v.Peers == startup.OtherCluster {
			s.recordYielded(v.Yielded(own))
			return response{peers: v.Peers, cause: own.CheckYielded(v.Yielded(own), s.Dir)}
		}
	}
	return response{peers: startup.Silent}
}

func (s *starter) recordYielded(y datadir.Yielded) {
	dir, err := datadir.Acquire(vfs.OS(), s.step.State.Dir)
	if err == nil {
		defer dir.Release()
		err = datadir.UpdateFacts(dir, dir.Dir, func(f *datadir.Facts) { f.Yielded = y })
	}
	if err != nil {
		s.Logger.Warn("failed to write to the data directory", "error", err)
	}
}

// askClusterToJoin compares a usable data directory with the cluster to join.
func (s *starter) askClusterToJoin(ctx context.Context) response {
	// Without this, the query waits for an election. After a restore of all volumes, this directory may be the newest,
	// and the older ones would elect a leader without it.
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	all, err := s.toJoin(s.askTimeout()).anyMembers(ctx, s.step.State.ClusterID)
	switch own, relation := s.step.State.ClusterID, s.compareCluster(all.Cluster); {
	case err != nil:
		s.Logger.Info("failed to query the cluster to join; starting from the data directory", "cause", err.Error())
		return response{peers: startup.Silent}
	case relation.Is(lineage.Successor): // its members may be running, which must not stop this one
		s.Logger.Warn("--join names the cluster that this data directory belonged to before it was forced into a new " +
			"one; starting from the data directory")
		return response{peers: startup.Silent}
	case relation.Is(lineage.Fenced):
		return response{peers: startup.Successor, cluster: all.Cluster}
	case all.Cluster != own:
		return negative(startup.OtherCluster, "%s belongs to cluster %x, but --join names cluster %x. %w", s.Dir,
			own, all.Cluster, s.adviseOnOtherCluster())
	case !all.has(s.ID) && s.isOtherBootstrap(ctx, all): // they stop once this member has a leader, and dials
		s.Logger.Warn("the members in --join have other data directories than this member knows, and do not list it; " +
			"starting from the data directory")
		return response{peers: startup.Silent}
	case !all.has(s.ID):
		return response{peers: startup.Unlisted, cause: s.removed(), endpoints: all.ClientURLs(s.ID)}
	}
	return response{peers: startup.Known, responded: all.peerAddresses(s.ID)}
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
	taken := s.describeAt(ctx, all.peerAddresses(s.ID))
	for i, m := range theirs.Members {
		r, _ := taken.Find(func(r survey.Reply) bool { return r.Cluster == all.Cluster && r.Member == m.ID })
		theirs.Members[i].Incarnation = r.Incarnation
	}
	own := s.step.State.Record().WithMembers(report.Members())
	other := lineage.Record{Cluster: all.Cluster}.WithMembers(theirs)
	return lineage.Compare(own, other).Proves(lineage.OtherBootstrap)
}
