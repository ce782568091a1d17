package autorestore

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/internal/wakeup"
	"github.com/balsa-raft/balsa/server"
	"github.com/balsa-raft/balsa/server/bootstrap"
	"github.com/balsa-raft/balsa/transport"
)

// Config configures Open.
type Config struct {
	// Start needs Server.Archive and Server.Logger. Its InitialCluster lists all members, even with Join or Existing.
	Start bootstrap.Config
	// History is the one to restore: see archive.Restorer.
	History string
}

// Open is bootstrap.Open for an empty data directory. If the cluster has lost all of its data directories, it first
// restores this one from the archive.
func Open(ctx context.Context, c Config) (*bootstrap.Member, error) {
	r, err := newRestorer(ctx, c)
	if err != nil {
		return nil, err
	}
	switch survivor, err := r.run(ctx); {
	case err != nil:
		return nil, err
	case survivor != nil:
		return r.join(ctx, *survivor)
	}
	return bootstrap.Open(ctx, c.Start)
}

func hasNoIdentity(dir string) bool {
	_, _, err := balsa.DataDirOwner(dir)
	return errors.Is(err, fs.ErrNotExist)
}

var errSurvivorGone = condition.Sentinel(condition.Restarting, "the surviving member is gone")

// join opens the member in the survivor's cluster. That can wait forever, so it gives up if the survivor also loses its
// data, as when all pods and volumes are deleted within seconds.
func (r *restorer) join(ctx context.Context, survivor peer) (*bootstrap.Member, error) {
	start := r.Start
	if isLateInitialMember := survivor.Cluster == r.self.Cluster() && survivor.Member == r.self.ID &&
		survivor.Incarnation == 0; !isLateInitialMember {
		start.Existing = true // or it would bootstrap an empty cluster if the survivor stopped now
		start.InitialCluster = append(slices.Clone(start.InitialCluster),
			server.Member{PeerURLs: []string{transport.URLOf(survivor.address, start.Server.PeerTLS != nil)}})
	}
	opening, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		for wakeup.Sleep(opening, time.Second) {
			if r.query(opening, survivor.address).state != running && hasNoIdentity(start.Server.Dir) {
				cancel(errSurvivorGone)
			}
		}
	}()
	m, err := bootstrap.Open(opening, start)
	if err != nil && context.Cause(opening) == errSurvivorGone {
		return nil, errSurvivorGone
	}
	return m, err
}
