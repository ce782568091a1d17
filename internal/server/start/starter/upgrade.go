package starter

import (
	"context"
	"os"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/api/etcdapi"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// These checks precede every change to the data directory, so that the previous release can still start in it.

// checkPeers implements startup.Actions.CheckPeers. askByClient checks the members of a cluster in --join.
func (s *starter) checkPeers(ctx context.Context, files vfs.FS, dir datadir.State) error {
	addresses := s.others()
	for _, m := range s.Members { // of a given identity
		if m.ID != s.ID {
			addresses = append(addresses, etcdapi.PeerAddresses(m.PeerURLs)...)
		}
	}
	return s.checkPeersAt(ctx, files, dir, 0, addresses)
}

func (s *starter) checkPeersAt(
	ctx context.Context, files vfs.FS, dir datadir.State, cluster uint64, addresses []string,
) error {
	if s.ListenPeer == endpoint.Nowhere { // an application reads a copy, whose cluster may be running
		return nil
	}
	config := balsa.Config{FS: files, Network: s.Env.Network, TLS: s.PeerTLS}
	config = library.WithOptions(config, startup.Options{HasServerPeers: s.ReportsRelease})
	return library.CheckPeers(ctx, config, dir, cluster, addresses)
}

// checkDowngradeFile implements startup.Actions.Check. Up to 0.7.0 the file holds a cluster at feature level 1. A start
// that ignored it would raise the level, which cannot be undone.
func (s *starter) checkDowngradeFile(files vfs.FS, dir datadir.State) error {
	name := fspath.Join(dir.Dir, datadir.DowngradeName)
	if !datadir.IsPresent(files, name) {
		name = fspath.Join(s.Dir, datadir.DowngradeName)
		if s.InMemory || !isDowngradeFile(name) {
			return nil
		}
	}
	return condition.Invalidf("%s holds the cluster at feature level 1 for a rollback to 0.1.0, which this release "+
		"does not support; nothing was changed. To keep the hold, start the previous release again. To end it for "+
		`good, run "balsa downgrade cancel" with the previous release, or delete that file on every member`, name)
}

// isDowngradeFile is for a file beside the member directory, where an operator's script may have that name.
func isDowngradeFile(name string) bool {
	const bytesMax = 32 // it is empty, or has a cluster's ID
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular() && info.Size() <= bytesMax
}
