package bootstrap

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/balsa-raft/balsa"
)

// A server that has a member's peer address is evidence that the member is gone from there. Advertising that address
// is not: the settings may be a copy.

// probe is a query that a waiting server sends to itself. To a member it is a lookup of an unknown address.
type probe struct {
	query      string
	hasArrived atomic.Bool
}

// observe is called with each query at the peer port. p may be nil.
func (p *probe) observe(query string) {
	if p != nil && query == p.query {
		p.hasArrived.Store(true)
	}
}

// listensAt reports whether a connection to one of the addresses reaches this server.
func (s *starter) listensAt(ctx context.Context, addresses []string) bool {
	if s.standby.ServePeers(s.servePeer) != nil { // the next wait returns that error
		return false
	}
	p := &probe{query: rand.Text()}
	s.probe.Store(p)
	askAll(ctx, addresses, askTimeout, func(ctx context.Context, address string) (balsa.MemberLookup, error) {
		return s.askAbout(ctx, address, p.query)
	})
	return p.hasArrived.Load()
}

// checkDuplicate fails once the member that this server is about to replace has responded at this server's peer URL,
// until that URL leads here. The leader alone would let this server replace the member at its next reboot.
func (s *starter) checkDuplicate(ctx context.Context) error {
	own := addressesOf(s.PeerURLs)
	isMember := func(a peerReply) bool {
		return a.err == nil && a.lookup.Cluster == s.Server.Join && uint64(a.lookup.Member) == s.Server.ID
	}
	s.isDuplicate = slices.ContainsFunc(askAll(ctx, own, askTimeout, s.identify), isMember) ||
		s.isDuplicate && !s.listensAt(ctx, own)
	if !s.isDuplicate {
		return nil
	}
	return fmt.Errorf("another server has responded as this member, %x, at %s, and that URL does not lead to this "+
		"server. Give this one its own --name and --initial-advertise-peer-urls, or restart it if the other is "+
		"permanently lost", s.Server.ID, s.firstURL())
}
