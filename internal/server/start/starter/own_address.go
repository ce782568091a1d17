package starter

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
)

// A server that has a member's peer address is evidence that the member is gone from there. Advertising that address
// is not: the settings may be a copy.

// listensAt reports whether a connection to one of the addresses reaches this server.
func (s *starter) listensAt(ctx context.Context, addresses []string) bool {
	if s.waiter.ServePeers(s.servePeer) != nil { // the next wait returns that error
		return false
	}
	_, isSelf := s.describeAt(ctx, addresses).Find(func(r survey.Reply) bool { return s.waiter.IsSelf(r.Description) })
	return isSelf
}

// isDialedAsMember reports whether another member has reached this server when it dialed this server's member. Behind a
// NAT, a server may be unable to reach its own address.
func (s *starter) isDialedAsMember() bool {
	return slices.ContainsFunc(s.waiter.Callers(), func(c survey.Caller) bool {
		return c.Cluster == s.Join && uint64(c.To) == s.ID
	})
}

// checkOwnAddress fails while this server may be a duplicate of the member that it is about to replace. The leader
// alone would let a duplicate replace the member during a reboot.
func (s *starter) checkOwnAddress(ctx context.Context, dir datadir.Kind) error {
	own := addressesOf(s.PeerURLs)
	isMember := func(r survey.Reply) bool { return r.IsRunning() && r.Cluster == s.Join && uint64(r.Member) == s.ID }
	switch {
	case !s.isDryRun && slices.ContainsFunc(s.describeAt(ctx, own).Replies, isMember):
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
