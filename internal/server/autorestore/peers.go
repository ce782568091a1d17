package autorestore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/wire"
)

// restoreQuery is the address in the peer query that asks whether a member's directory is empty. If it is, the member
// responds with its ID, the cluster ID that it has prepared or 0, and its archive state. Otherwise it responds with
// member 0.
const restoreQuery = "+restore"

// The archive state is what a member has found in the archive. It is zero before the first check, and in 0.3.0.
const archiveEmpty, archiveHasBackup balsa.Index = 1, 2

type peerState int

const (
	unreachable peerState = iota
	empty                 // it runs this protocol
	running               // it has a data directory
)

// peer is the result of a query. The MemberLookup of a running peer is its view of this member.
type peer struct {
	address string
	state   peerState
	balsa.MemberLookup
	err error
}

func (p peer) mayHaveData() bool { return p.state != empty }
func (p peer) hasLog() bool      { return p.state == running && p.Version > 0 }

// isWaiting finds a server that has not started its member, such as one with a reverted directory: it responds to no
// query. A TCP proxy in front of a stopped server looks the same.
func (p peer) isWaiting() bool { return errors.Is(p.err, io.EOF) }

// mayHaveBackup reports whether a peer has yet to confirm that the archive is empty. A running peer has already
// bootstrapped.
func (p peer) mayHaveBackup() bool {
	return p.state == unreachable || p.state == empty && p.Version != archiveEmpty
}

func (p peer) otherArchive() string {
	return p.address + " reads another archive than this member, and only one of them has a backup: give all members " +
		"the same --backup-url and, for a directory, the same mount"
}

// blocker explains why a peer that is not empty prevents a restore.
func (p peer) blocker() string {
	switch {
	case p.state == running:
		return p.address + " runs without a log: start it with an empty data directory and --backup-auto-restore"
	case p.isWaiting():
		return p.address + " closes connections without a response, and may still have its data: follow the advice " +
			"in its log, or start it if it is down"
	}
	return p.address + ` is unreachable, and may still have its data: start it, or run "balsa backup restore"`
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

// serve responds to restoreQuery.
func (r *restorer) serve(conn net.Conn) {
	if r.standby.Greet(conn) == restoreQuery {
		a := wire.Answer{Verdict: wire.Told, Member: r.self.ID, ClusterID: r.prepared.Load()}
		a.At = balsa.Index(r.archiveState.Load())
		conn.Write(wire.AppendAnswer(nil, a)) // if that fails, the peer asks again
	}
}

// queryAll queries the other listed members, and those that have dialed this one.
func (r *restorer) queryAll(ctx context.Context) []peer {
	others := slices.DeleteFunc(slices.Clone(r.self.Members), func(m balsa.Member) bool {
		return m.ID == r.self.ID
	})
	for _, caller := range r.standby.Callers() {
		others = append(others, balsa.Member{Address: caller.Address})
	}
	peers := make([]peer, len(others))
	var queries sync.WaitGroup
	for i, m := range others {
		queries.Go(func() {
			p := r.query(ctx, m.Address)
			if p.state == empty && m.ID != 0 && p.Member != m.ID { // a stale DNS record must not count a member twice
				p.state, p.err = unreachable, fmt.Errorf("member %s responded instead of member %s: check "+
					"--initial-cluster and --initial-cluster-token", p.Member.Hex(), m.ID.Hex())
			}
			peers[i] = p
		})
	}
	queries.Wait()
	return peers
}

func (r *restorer) query(ctx context.Context, address string) peer {
	p, dial := peer{address: address, state: empty}, balsa.Config{TLS: r.Start.Server.PeerTLS}
	if p.MemberLookup, p.err = dial.FindMemberByAddress(ctx, address, restoreQuery); p.err == nil && p.Member == 0 {
		p.state = running
		p.MemberLookup, p.err = dial.FindMemberByAddress(ctx, address, endpoint.AddressOf(r.Start.PeerURLs[0]))
	}
	if p.err != nil {
		p.state = unreachable
		r.standby.ObservePeerError(p.err)
	}
	return p
}
