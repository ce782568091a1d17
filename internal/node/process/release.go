package process

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/storage/cancelfs"
	"github.com/balsa-raft/balsa/raft"
)

// A member that meets too old a peer does not make its first start with this release. Later it rejects that peer.
// See ADR 46.

const (
	// firstStartTimeout is how long a peer whose host is down delays a first start.
	firstStartTimeout = time.Second
	// runningTimeout is that of any other query between members.
	runningTimeout = 2 * time.Second
)

func (c Config) releaseQuery(timeout time.Duration) peerquery.ReleaseQuery {
	return peerquery.ReleaseQuery{Dialer: c.Config, Timeout: c.RTT.Timeout(timeout, rtt.Query)}
}

// CheckPeers fails if a running member of the directory's cluster is too old. It asks at the addresses in the
// directory, and at the given ones. cluster is for an empty directory, and may be zero. It changes no file.
func CheckPeers(ctx context.Context, c Config, dir datadir.State, cluster uint64, addresses []string) error {
	if dir.Member != 0 {
		cluster = dir.ClusterID
	}
	listed := storedMembers(ctx, c, dir)
	addresses = slices.Clone(addresses)
	for _, m := range listed {
		if m.ID != dir.Member {
			addresses = append(addresses, m.Address)
		}
	}
	addresses = slices.DeleteFunc(addresses, func(a string) bool { return a == "" || transport.AnyPort(a) })
	slices.Sort(addresses)
	// The settings may still have the address of a removed member.
	isPeer := func(r peerquery.Release) bool {
		isListed := slices.ContainsFunc(listed, func(m raft.Member) bool { return m.ID == r.Member })
		return (cluster == 0 || r.Cluster == cluster) && (isListed || len(listed) == 0 || r.Member == 0)
	}
	query := c.releaseQuery(firstStartTimeout)
	replies := peerquery.AskAll(slices.Compact(addresses), func(address string) (peerquery.Release, error) {
		return query.Run(ctx, address)
	})
	for _, reply := range replies {
		if err := reply.Value.Check(); reply.Err == nil && errors.Is(err, peerquery.ErrTooOld) && isPeer(reply.Value) {
			return condition.Invalidf("balsa: %v. The data directory is unchanged, so the previous release can start",
				err)
		}
	}
	return ctx.Err()
}

// storedMembers returns the members of all groups in a directory. It returns none for one that needs a repair.
func storedMembers(ctx context.Context, c Config, dir datadir.State) (members []raft.Member) {
	if dir.Member == 0 {
		return nil
	}
	contents, _ := host.ReadDataDir(cancelfs.New(ctx, c.FS), dir.Dir) // the start reports the error
	for _, g := range contents.Groups {
		members = append(members, g.Configuration.Members...)
	}
	return members
}

// checkRelease implements peerquery.Hooks.CheckRelease.
func (p *Process) checkRelease(ctx context.Context, cluster uint64, peer raft.NodeID, address string) error {
	r, err := p.config.releaseQuery(runningTimeout).Run(ctx, address)
	if err != nil {
		return err
	}
	if r.Cluster != cluster || r.Member != peer && r.Member != 0 {
		return fmt.Errorf("another server responds at %s", address)
	}
	if p.keys != nil {
		p.keys.Meet(peer, address)
	}
	p.sessionIDs.requestCheck() // the peer may have been upgraded, or rolled back
	err = r.Check()
	// A new member may know no address, and then meets its cluster only now. One that replaces a directory has served.
	isNew := !p.hasRun && !p.Host.Replacing() && p.Members.Status().LastIndex == 0
	if errors.Is(err, peerquery.ErrTooOld) && isNew {
		p.Members.Fail(condition.New(condition.Invalid, err, nil))
	}
	return err
}
