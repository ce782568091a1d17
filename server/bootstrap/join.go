package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/vfs"
)

const (
	// joinPatience is how long to try to join. Other servers may be joining, or the cluster may have no leader for
	// a moment.
	joinPatience = 30 * time.Second
	// strangerPatience is how long to wait if no member knows of a member at this server's URL. It may have been
	// added a moment ago.
	strangerPatience = 3 * time.Second
	joinPause        = 250 * time.Millisecond
	joinCallTimeout  = 5 * time.Second
)

// waitError is why this server cannot join yet, and how long it is worth trying.
type waitError struct {
	error
	patience time.Duration
}

func (e *waitError) Unwrap() error { return e.error }

// patiently tries to join until it succeeds, fails for good, or lasts too long.
func (s *starter) patiently(ctx context.Context, try func(context.Context) error) error {
	begin, said := time.Now(), ""
	for {
		err := try(ctx)
		var wait *waitError
		if !errors.As(err, &wait) {
			return err
		}
		if s.Server.AutoReplace && wait.patience == joinPatience { // it waits for a quorum, however long that takes
			err = fmt.Errorf("%w; if a majority of the members has lost its data, run \"balsa recover plan\"", err)
		} else if time.Since(begin) > wait.patience {
			return wait.error
		}
		if said != err.Error() {
			said = err.Error()
			s.log.Warn("cannot join yet; retrying", "cause", said)
		}
		select {
		case <-time.After(joinPause):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// joinByClient finds this server among the members, or adds it.
func (s *starter) joinByClient(ctx context.Context) error {
	there := s.toJoin(joinCallTimeout)
	all, err := there.members(ctx)
	if err != nil {
		return s.mayWait(ctx, err)
	}
	if !all.IsBalsa { // to etcd this server would be a voter that is down
		return invalid("--join %s is an etcd cluster, which Balsa cannot join: bootstrap a Balsa cluster with "+
			"--initial-cluster", strings.Join(s.Join, ","))
	}
	if m := all.at(s.PeerURLs); m != nil {
		if m.Name != "" {
			return s.lostIn(all.Cluster, m.ID)
		}
		s.log.Info("this server is already a member; starting it for the first time", "member-id", hex(m.ID))
		s.belongTo(all.Cluster, m.ID)
		return nil
	}
	added, err := there.add(ctx, s.PeerURLs)
	if err != nil {
		return s.mayWait(ctx, err)
	}
	s.log.Info("this server was added to the cluster; it becomes a voter as soon as it has caught up",
		"member-id", hex(added.Member.ID), "cluster-id", hex(added.Header.ClusterId))
	s.belongTo(added.Header.ClusterId, added.Member.ID)
	return nil
}

// mayWait makes a waitError of an error whose reason may soon be gone.
func (s *starter) mayWait(ctx context.Context, err error) error {
	var none *unreachable
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, &none):
		return &waitError{failure(Unreachable, "%v", err), joinPatience}
	case passes(err):
		return &waitError{fmt.Errorf("cannot join the cluster at %s: %w", strings.Join(s.Join, ","), err), joinPatience}
	}
	return fmt.Errorf("cannot join the cluster at %s: %w", strings.Join(s.Join, ","), err)
}

// checkJoined refuses a data folder that belongs to another cluster than the one to join, or to a member that was
// removed.
func (s *starter) checkJoined(ctx context.Context, folder, id uint64) error {
	all, err := s.toJoin(askTimeout).members(ctx)
	switch {
	case err != nil:
		s.log.Info("failed to query the cluster to join; starting from the data directory",
			"cause", err.Error())
	case s.wasOf(all.Cluster):
		s.log.Warn("--join names the cluster that this data directory belonged to before it was forced into a new " +
			"one; starting from the data directory")
	case lineage.Replaces(all.Cluster, folder):
		return errors.Join(host.Fence(vfs.OS(), s.Server.Dir, all.Cluster),
			host.CheckFence(vfs.OS(), s.Server.Dir, folder))
	case all.Cluster != folder:
		return invalid("%s belongs to cluster %x, but --join names cluster %x: choose another directory with "+
			"--data-dir, or delete this one if its data is not needed",
			s.Server.Dir, folder, all.Cluster)
	case !all.has(id):
		return s.removed(id, all.ClientURLs(id))
	}
	return nil
}

// wasOf reports whether the data folder belonged to a cluster before it became a new one (balsa.ForceNewCluster).
// Config may still name the old cluster, whose members may be running. That must not keep this server from
// starting.
func (s *starter) wasOf(cluster uint64) bool {
	former, err := balsa.FormerClusters(s.Server.Dir)
	return err == nil && slices.Contains(former, cluster)
}

// joinByPeers finds this server among the members that the others know.
func (s *starter) joinByPeers(ctx context.Context) error {
	others := s.others()
	if len(others) == 0 {
		return invalid("--initial-cluster-state existing needs --initial-cluster with the current members; or " +
			"use --join")
	}
	answers := s.ask(ctx, others, joinCallTimeout)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	best, ok := newest(answers)
	var failures []string
	for _, a := range answers {
		if a.err != nil {
			failures = append(failures, a.err.Error())
		} else if a.place.Cluster != best.place.Cluster {
			return invalid("--initial-cluster names members of two clusters: %s is in %x, %s in %x",
				best.peer, best.place.Cluster, a.peer, a.place.Cluster)
		}
	}
	switch {
	case !ok:
		slices.Sort(failures)
		text := "no other member of --initial-cluster is reachable: %s"
		return &waitError{failure(Unreachable, text, strings.Join(failures, "; ")), joinPatience}
	case best.place.Member == 0:
		missing := invalid("cluster %x has no member at %s: add it with \"balsa members add\" or "+
			"\"etcdctl member add\" first, or use --join, which does that too",
			best.place.Cluster, strings.Join(s.PeerURLs, ","))
		return &waitError{missing, strangerPatience}
	case best.place.Incarnation != 0:
		return s.lostIn(best.place.Cluster, uint64(best.place.Member))
	}
	s.log.Info("this server is already a member; starting it for the first time",
		"member-id", hex(uint64(best.place.Member)), "cluster-id", hex(best.place.Cluster))
	s.belongTo(best.place.Cluster, uint64(best.place.Member))
	return nil
}

// lostFolder is the error of a server without data that the cluster knows with a data folder.
func (s *starter) lostFolder(id uint64) *Error {
	again := "with --join " + s.endpoints(nil) + " or --initial-cluster-state existing"
	if len(s.Join) > 0 {
		again = "with the same flags"
	}
	lost := failure(FolderLost, "the data directory %s is empty, but the cluster knows the member at %s, %s (%x), "+
		"with a different one.\nIf that directory was lost, replace the member:\n  balsa members replace %x %s "+
		"--endpoints %s\nthen delete %s, and start this server again %s.\nOtherwise point --data-dir at it. If "+
		"another server uses this URL, give this one its own with --initial-advertise-peer-urls.\nWith "+
		"--auto-replace, a server replaces a lost directory by itself",
		s.Server.Dir, s.firstURL(), s.Server.Name, id, id, s.firstURL(), s.endpoints(nil), s.Server.Dir, again)
	lost.cause = balsa.ErrReplaced
	return lost
}

// firstURL is where the other members reach this one, as far as the configuration says.
func (s *starter) firstURL() string {
	if len(s.PeerURLs) == 0 {
		return transport.URLOf(s.Server.ListenPeer, s.Server.PeerTLS != nil)
	}
	return s.PeerURLs[0]
}

// notAMember is the error of a server that begins a cluster which exists and has gone on without it. Another
// member may have its URL by now.
func (s *starter) notAMember(another uint64) *Error {
	if another == 0 {
		return failure(Removed, "the cluster of --initial-cluster already exists and has no member at %s: this "+
			"server was removed or never added. To add it as a new member, start it with --join %s",
			strings.Join(s.PeerURLs, ","), s.endpoints(nil))
	}
	return failure(Removed, "the cluster of --initial-cluster already exists, and a new member, %x, has replaced "+
		"this server at %s. To run this server as that member, start it with --join %s or --initial-cluster-state "+
		"existing",
		another, strings.Join(s.PeerURLs, ","), s.endpoints(nil))
}

// endpoints are the addresses of other servers for the commands in error messages.
func (s *starter) endpoints(others []string) string {
	switch {
	case len(others) > 0:
		return strings.Join(others, ",")
	case len(s.Join) > 0:
		return strings.Join(s.Join, ",")
	}
	return "http://ANOTHER-MEMBER:2379"
}

// removed is the error of a server that is no longer a member.
func (s *starter) removed(id uint64, others []string) *Error {
	return failure(Removed, "this server, %s (%x), was removed from the cluster, and its data directory can no "+
		"longer be used. To add it back as a new member, delete %s and start it with --join %s",
		s.Server.Name, id, s.Server.Dir, s.endpoints(others))
}
