package autorestore

import (
	"context"
	"fmt"
	"net"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

type peerState int

const (
	unreachable peerState = iota
	empty                 // it runs this protocol
	running               // it has a data directory
)

// peer is the reply from one address.
type peer struct {
	survey.Reply
	state peerState
}

func peerOf(r survey.Reply) peer {
	switch {
	case r.IsRunning():
		return peer{r, running}
	case r.Phase == lineage.PhaseRestoring, r.Phase == lineage.PhaseEmpty:
		return peer{r, empty}
	}
	r.Err = r.Failure()
	return peer{r, unreachable}
}

// prepared returns the ID of the cluster that the peer has staged, or zero.
func (p peer) prepared() uint64 {
	if p.Phase != lineage.PhaseRestoring {
		return 0
	}
	return p.Cluster
}

func (p peer) mayHaveData() bool { return p.state != empty }

// isWaiting finds a server that has not started its member, such as one with a reverted directory.
func (p peer) isWaiting() bool { return peerquery.IsWaiting(p.Err) }

// mayHaveBackup reports whether a peer has yet to confirm that the archive is empty. A running peer has already
// bootstrapped.
func (p peer) mayHaveBackup() bool {
	return p.state == unreachable || p.state == empty && p.Archive != lineage.ArchiveEmpty
}

func (p peer) otherArchive() remedy.Remedy {
	return remedy.Do(remedy.FixArchive, "%s reads another archive than this member, and only one of them has a "+
		"backup: give all members the same --backup-url and, for a directory, the same mount", p.Address)
}

// blocker explains why a peer that is not empty prevents a restore.
func (p peer) blocker() remedy.Remedy {
	at := remedy.Args{Address: p.Address}
	switch {
	case p.state == running:
		return at.Do(remedy.EmptyForRestore,
			"%s runs without a log: start it with an empty data directory and --backup-auto-restore", p.Address)
	case p.isWaiting():
		return at.Do(remedy.ReadLog, "%s has not started its member, and may still have its data: follow "+
			"the advice in its log, or start it if it is down", p.Address)
	}
	return remedy.Join(
		at.Do(remedy.StartMembers, "%s is unreachable, and may still have its data: start it, ", p.Address),
		remedy.Do(remedy.RestoreBackup, `or run "{command}"`))
}

// findBlocker returns a peer for which blocks holds, or nil. It prefers one that is waiting: the advice about any other
// would give up that peer's data.
func findBlocker(peers []peer, blocks func(peer) bool) *peer {
	for _, is := range []func(peer) bool{peer.isWaiting, blocks} {
		if i := slices.IndexFunc(peers, is); i >= 0 {
			return &peers[i]
		}
	}
	return nil
}

func (r *restorer) serve(conn net.Conn) {
	r.waiter.RejectWith(conn, func() lineage.Description {
		return lineage.Description{
			Phase: lineage.PhaseRestoring, Member: r.self.ID, Cluster: r.prepared.Load(),
			Archive: lineage.ArchiveState(r.archiveState.Load()),
		}
	})
}

// queryAll surveys the other listed members, and those that have dialed this one.
func (r *restorer) queryAll(ctx context.Context) (peers []peer) {
	others := slices.DeleteFunc(slices.Clone(r.self.Members), func(m node.Member) bool { return m.ID == r.self.ID })
	for _, caller := range r.waiter.Callers() {
		others = append(others, node.Member{Address: caller.Address})
	}
	var addresses []string
	for _, m := range others {
		addresses = append(addresses, m.Address)
	}
	taken := r.survey(ctx, addresses...)
	for _, m := range others {
		p := peerOf(taken.At(m.Address))
		// A stale DNS record must not count a member twice.
		if p.state == empty && m.ID != 0 && p.Member != m.ID {
			p = peerOf(survey.Reply{Address: m.Address, Err: fmt.Errorf("member %s responded instead of member %s: "+
				"check --initial-cluster and --initial-cluster-token", p.Member.Hex(), m.ID.Hex())})
		}
		peers = append(peers, p)
	}
	return peers
}

func (r *restorer) survey(ctx context.Context, addresses ...string) survey.Survey {
	config := survey.Config{Transport: r.PeerDialer(r.RTT()), RTT: r.RTT(), Patience: survey.Long}
	taken := survey.Take(ctx, config, survey.Own{List: r.MemberList()}, addresses)
	for _, reply := range taken.Replies {
		r.waiter.ObservePeerError(reply.Err)
	}
	return taken
}
