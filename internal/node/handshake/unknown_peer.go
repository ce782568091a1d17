package handshake

import (
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
)

// An initial cluster that is dialed by a server that it has never had may be a second bootstrap: see lineage.Rival.
// Which side stops follows from two facts, because the records alone are symmetric:
//
//   - The dialer's cluster has a leader. Otherwise it may be left over from a cluster that was wiped on purpose.
//   - This member's cluster has had a leader. Otherwise this may be an original volume that was mounted late, and it
//     serves nothing anyway.
//
// A directory that has just been created needs neither: it has next to nothing to lose.

// newDirectoryTime is how long a directory counts as new. It covers several dials of a peer at its longest backoff.
const newDirectoryTime = 10 * time.Second

// VetMisdirected handles a hello that the transport has rejected, because it is for another member or cluster.
func (g *Guard) VetMisdirected(m transport.Meeting) { _ = g.vetUnknownPeer(g.meet(m)) }

// Review is called after each change of the leader or the members. It checks the last unknown peer again, or this
// member would serve until that peer's next dial.
func (g *Guard) Review() {
	if g.member.State().HasLeader {
		g.hasHadLeader.Store(true)
	}
	if m := g.unknownPeer.Load(); m != nil {
		_ = g.vetUnknownPeer(g.meet(*m)) // there is no connection to reject
	}
}

// vetUnknownPeer stops this member if a peer that is not in its configuration has dialed it, and has the real cluster.
func (g *Guard) vetUnknownPeer(m meeting) error {
	own := g.state()
	if !m.Called || own.Err != nil || !own.IsInitialCluster() || own.Lists(m.Peer) {
		return nil
	}
	g.unknownPeer.Store(&m.Meeting)
	own, peer, err := g.gather(m)
	if err != nil || peer.Member != m.Peer {
		return nil // a peer that lists another directory closes the connection, and dials again
	}
	rival := own.Rival(peer)
	switch {
	case rival.ID == own.Member && peer.Cluster == own.Cluster && !own.HasLog && isMember(m):
		g.isLost.Store(true)
		g.member.Lost(m.Peer)
		return nil
	// The start of the real log does not tell a replacement from a bootstrap.
	case !own.IsDisplacedBy(peer), own.HasLog && own.Membership.Index == 0:
		return nil
	case g.isNew(own), g.serves(own) && m.stateOf(rival, peer.Cluster) == peerquery.Pending:
		g.yield(m, own)
	}
	return errOtherBootstrap(own.Member, m.Peer)
}

func (g *Guard) isNew(own State) bool { return !own.HasLog || time.Now().Before(g.newUntil) }

func (g *Guard) serves(own State) bool { return own.HasLeader || g.hasHadLeader.Load() }

// vetWhileLost keeps an empty member that waits for its replacement from other empty initial members. They may yet
// bootstrap, and would send it their log.
func (g *Guard) vetWhileLost(m meeting) error {
	own := g.state()
	if !g.isLost.Load() || own.HasLog || !own.Lists(m.Peer) {
		return nil
	}
	if peer, err := m.describe(); err == nil && peer.FindID(own.Member).Incarnation == 0 {
		return errAwaitsReplacement
	}
	return nil
}
