package starter

import (
	"context"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/vfs"
)

// These checks precede every change to the data directory, so that the previous release can still start in it.

// checkPeerReleases fails if a peer is too old. askByClient checks the members of a cluster in --join.
func (s *starter) checkPeerReleases(ctx context.Context, files vfs.FS, dir datadir.State) error {
	if err := s.checkPeersAt(ctx, files, dir, 0, s.others()); err != nil {
		return err
	}
	if dir.Kind == datadir.Moving && dir.Member != 0 && s.mode() == startup.ModeExisting {
		return s.checkNotAddedElsewhere(ctx, dir)
	}
	return nil
}

// checkNotAddedElsewhere fails if another cluster awaits this server, as after --force-new-cluster on a peer. etcd's
// runbook deletes member/, which does not wipe a flat directory. The old members would accept writes beside the new.
func (s *starter) checkNotAddedElsewhere(ctx context.Context, dir datadir.State) error {
	for _, reply := range s.describeAt(ctx, s.others()).Replies {
		p := reply.FindAddress(addressesOf(s.PeerURLs)...)
		isAwaited := reply.HasLog() && p.Member != 0 && p.Member != dir.Member && p.Incarnation == 0
		if isAwaited && lineage.Compare(dir.Record(), lineage.Record{Cluster: p.Cluster}).Is(lineage.Unrelated) {
			return condition.Invalidf("%s still has a member of cluster %x, but %s is in cluster %x, which has added "+
				"this server as a new member. To join that cluster, move all contents of %[1]s aside: the member's "+
				"files are not in member/. To run the old member, remove --initial-cluster-state existing",
				s.Dir, dir.ClusterID, reply.Address, p.Cluster)
		}
	}
	return nil
}

func (s *starter) checkPeersAt(
	ctx context.Context, files vfs.FS, dir datadir.State, cluster uint64, addresses []string,
) error {
	if s.ListenPeer == endpoint.Nowhere { // an application reads a copy, whose cluster may be running
		return nil
	}
	config := node.Config{FS: files, Network: s.Env.Network, TLS: s.PeerTLS}
	return node.CheckPeers(ctx, config, dir, cluster, addresses)
}
