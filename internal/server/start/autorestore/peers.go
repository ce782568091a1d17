package autorestore

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/node"
)

type peerState int

const (
	unreachable peerState = iota
	empty                 // it runs this protocol
	running               // it has a data directory
)

// peer is the result of the queries at one address.
type peer struct {
	address string
	state   peerState
	restore peerquery.Restore // if it is empty
	lookup  peerquery.Lookup  // of this member, if it is running
	err     error
}

func (p peer) mayHaveData() bool { return p.state != empty }
func (p peer) hasLog() bool      { return p.state == running && p.lookup.Version > 0 }

// isWaiting finds a server that has not started its member, such as one with a reverted directory.
func (p peer) isWaiting() bool { return peerquery.IsWaiting(p.err) }

// mayHaveBackup reports whether a peer has yet to confirm that the archive is empty. A running peer has already
// bootstrapped.
func (p peer) mayHaveBackup() bool {
	return p.state == unreachable || p.state == empty && p.restore.Archive != peerquery.ArchiveEmpty
}

func (p peer) otherArchive() remedy.Remedy {
	return remedy.Do(remedy.FixArchive, "%s reads another archive than this member, and only one of them has a "+
		"backup: give all members the same --backup-url and, for a directory, the same mount", p.address)
}

// blocker explains why a peer that is not empty prevents a restore.
func (p peer) blocker() remedy.Remedy {
	at := remedy.Args{Address: p.address}
	switch {
	case p.state == running:
		return at.Do(remedy.EmptyForRestore,
			"%s runs without a log: start it with an empty data directory and --backup-auto-restore", p.address)
	case p.isWaiting():
		return at.Do(remedy.ReadLog, "%s closes connections without a response, and may still have its data: follow "+
			"the advice in its log, or start it if it is down", p.address)
	}
	return remedy.Join(
		at.Do(remedy.StartMembers, "%s is unreachable, and may still have its data: start it, ", p.address),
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
	query := r.waiter.Greet(conn)
	peerquery.ServeRestore(conn, query, peerquery.Restore{
		Member: r.self.ID, Prepared: r.prepared.Load(), Archive: peerquery.ArchiveState(r.archiveState.Load()),
	})
}

// queryAll queries the other listed members, and those that have dialed this one.
func (r *restorer) queryAll(ctx context.Context) []peer {
	others := slices.DeleteFunc(slices.Clone(r.self.Members), func(m node.Member) bool {
		return m.ID == r.self.ID
	})
	for _, caller := range r.waiter.Callers() {
		others = append(others, node.Member{Address: caller.Address})
	}
	peers := make([]peer, len(others))
	var queries sync.WaitGroup
	for i, m := range others {
		queries.Go(func() {
			p := r.query(ctx, m.Address)
			// A stale DNS record must not count a member twice.
			if p.state == empty && m.ID != 0 && p.restore.Member != m.ID {
				p.state, p.err = unreachable, fmt.Errorf("member %s responded instead of member %s: check "+
					"--initial-cluster and --initial-cluster-token", p.restore.Member.Hex(), m.ID.Hex())
			}
			peers[i] = p
		})
	}
	queries.Wait()
	return peers
}

func (r *restorer) query(ctx context.Context, address string) peer {
	remote := peerquery.At(ctx, r.PeerDialer(r.RTT()), address)
	state, isEmpty, err := remote.Restore()
	p := peer{address: address, state: empty, restore: state, err: err}
	if err == nil && !isEmpty {
		p.state = running
		p.lookup, p.err = remote.FindAddress(endpoint.AddressOf(r.PeerURLs[0]))
	}
	if p.err != nil {
		p.state = unreachable
		r.waiter.ObservePeerError(p.err)
	}
	return p
}
