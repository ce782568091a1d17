package devcluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/loader"
)

const (
	addTimeout  = 30 * time.Second
	addInterval = 100 * time.Millisecond
)

// peerAddresses lets voters and replicas find each other on other ports: Settings.Moved covers only initial members.
func (d *Cluster) peerAddresses(context.Context) (all []string) {
	for i := range d.size() {
		if !d.removed(d.name(i)) {
			all = append(all, d.peerAddress(i))
		}
	}
	return all
}

// isNewReplica reports whether a replica had never started when the command began.
func isNewReplica(c *loader.Server) bool { return c.Replica && !c.Place.HasData }

// addReplica retries, because the cluster may still be starting, or electing a leader.
func (r *running) addReplica(ctx context.Context, c *loader.Server) error {
	for deadline := time.Now().Add(addTimeout); ; {
		err := errors.New("no member is running")
		if s := r.any(); s != nil {
			err = s.AddReplica(ctx, c.InitialIdentity().ID, etcdapi.PeerAddress(c.PeerURLs[0]))
		}
		if err == nil || ctx.Err() != nil {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("cannot add replica %s: %v; start any member that you have added yourself, or delete %s "+
				"to start from scratch", c.Name, err, r.cluster.Dir)
		}
		pause, cancel := context.WithTimeout(ctx, addInterval)
		err = r.await(pause, nil)
		cancel()
		if err != nil {
			return err
		}
	}
}
