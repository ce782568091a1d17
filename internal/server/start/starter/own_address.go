package starter

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// A server that has a member's peer address is evidence that the member is gone from there. Advertising that address
// is not: the settings may be a copy.

// probe is a nonce that a waiting server sends to itself.
type probe struct {
	nonce      peerquery.Nonce
	hasArrived atomic.Bool
}

// observe is called with each query at the peer port. p may be nil.
func (p *probe) observe(query string) {
	if p != nil && p.nonce.Is(query) {
		p.hasArrived.Store(true)
	}
}

// listensAt reports whether a connection to one of the addresses reaches this server.
func (s *starter) listensAt(ctx context.Context, addresses []string) bool {
	if s.waiter.ServePeers(s.servePeer) != nil { // the next wait returns that error
		return false
	}
	p := &probe{nonce: peerquery.NewNonce()}
	s.probe.Store(p)
	askAll(ctx, addresses, s.askTimeout(), func(ctx context.Context, address string) (peerquery.Lookup, error) {
		return s.peerAt(ctx, address).SendNonce(p.nonce)
	})
	return p.hasArrived.Load()
}

// isDialedAsMember reports whether another member has reached this server when it dialed this server's member. Behind a
// NAT, a server may be unable to reach its own address.
func (s *starter) isDialedAsMember() bool {
	return slices.ContainsFunc(s.waiter.Callers(), func(h wire.Hello) bool {
		return h.ClusterID == s.Join && uint64(h.To) == s.ID
	})
}

// checkOwnAddress fails while this server may be a duplicate of the member that it is about to replace. The leader
// alone would let a duplicate replace the member during a reboot.
func (s *starter) checkOwnAddress(ctx context.Context, dir datadir.Kind) error {
	own := addressesOf(s.PeerURLs)
	isMember := func(a peerReply) bool {
		return a.Err == nil && a.Value.Cluster == s.Join && uint64(a.Value.Member) == s.ID
	}
	switch {
	case slices.ContainsFunc(askAll(ctx, own, s.askTimeout(), s.identify), isMember):
		s.isDuplicate = true
	case dir != datadir.Empty && !s.isDuplicate: // it has the member's volume, perhaps at a new address
		return nil
	case s.listensAt(ctx, own) || s.isDialedAsMember():
		s.isDuplicate = false
		return nil
	}
	if s.isDuplicate {
		return fmt.Errorf("another server has responded as this member, %x, at %s, and that URL does not lead to this "+
			"server. Give this one its own --name and --initial-advertise-peer-urls, or restart it if the other is "+
			"permanently lost", s.ID, s.firstURL())
	}
	deadline, isLost := s.noteSilence(s.ID)
	if isLost {
		return nil
	}
	return fmt.Errorf("%s does not lead to this server, so member %x may only be rebooting there. Correct "+
		"--initial-advertise-peer-urls, or the route to it. Otherwise this server replaces that member if it stays "+
		"down until %s", s.firstURL(), s.ID, deadline.UTC().Format(time.RFC3339))
}
