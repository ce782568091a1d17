package host

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// followConfiguration updates the transport's peers to the members of c, the configuration in force. A nil c means that
// it has not changed.
//
// Everything that Admit reads is stored before the transport rechecks its connections. Otherwise Admit could accept one
// on stale data, it would never be rechecked, and messages from the wrong incarnation would count.
func (g *shardGroup) followConfiguration(c *raft.ConfigurationAt) {
	//mutant:later 3 connections-rechecked-with-old-members
	if c != nil {
		g.shared.configuration.Store(c)
	}
	g.shared.takesPart.Store(g.raft.TakesPart())
	expired := g.shared.confirmations.expire(g.raft.Status().CommitIndex)
	switch {
	case c != nil:
		g.shard.followMembers(g, c.Members)
		g.recheck()
	case expired:
		g.host.transport.Recheck()
	}
}

// peerAddress is a peer as reported to the transport.
type peerAddress struct {
	id        raft.NodeID
	address   string
	groups    int    // number of groups that have it as a member
	leftAt    uint64 // Shard.ticks when it left the last group; zero while it is a member
	keepTicks uint64 // how many ticks the transport keeps it after that
}

// followMembers gives the transport the members of a group, if they have changed. It keeps removed members for a while,
// because the leader still has to notify them.
func (s *Shard) followMembers(g *shardGroup, members []raft.Member) {
	was := g.peers
	g.peers = nil
	for _, m := range g.withLostMembers(members) {
		if m.ID != s.host.config.ID && m.Address != "" {
			g.peers = append(g.peers, m)
		}
	}
	for _, m := range g.peers {
		s.countPeer(m.ID, 1)
	}
	for _, m := range was {
		p := s.countPeer(m.ID, -1)
		if p.groups == 0 {
			p.leftAt, p.keepTicks = max(s.ticks, 1), uint64(removedPeerTimeouts*g.raft.ElectionTicks())
		}
	}
	for _, m := range g.peers {
		// If groups disagree, the one in which this member's address changed last wins. Otherwise a group that was
		// offline for long would restore an old address with every unrelated membership change.
		moved := !slices.ContainsFunc(was, func(w raft.Member) bool { return w.ID == m.ID && w.Address == m.Address })
		p := s.countPeer(m.ID, 0)
		if moved || p.address == "" {
			s.setAddress(p, cmp.Or(s.host.config.Addresses[m.ID], m.Address))
		}
	}
}

// countPeer adjusts the number of groups that have a member, and returns its record.
func (s *Shard) countPeer(id raft.NodeID, groups int) *peerAddress {
	i := slices.IndexFunc(s.peers, func(p peerAddress) bool { return p.id == id })
	if i < 0 {
		i = len(s.peers)
		s.peers = append(s.peers, peerAddress{id: id})
	}
	p := &s.peers[i]
	p.groups += groups
	if p.groups > 0 {
		p.leftAt = 0
	}
	return p
}

func (s *Shard) setAddress(p *peerAddress, address string) {
	if p.address != address {
		p.address = address
		s.host.transport.SetPeer(p.id, address)
	}
}

// removedPeerTimeouts is how many election timeouts the transport keeps a removed member. That is longer than the core
// keeps replicating to it.
const removedPeerTimeouts = 10

// dropPeers removes from the transport the members whose grace period has expired. It also runs a Recheck that was
// deferred to this tick.
func (s *Shard) dropPeers() {
	if s.recheckSoon {
		s.recheckSoon = false
		s.host.transport.Recheck()
	}
	s.peers = slices.DeleteFunc(s.peers, func(p peerAddress) bool {
		gone := p.leftAt != 0 && s.ticks-p.leftAt > p.keepTicks
		if gone {
			s.host.transport.SetPeer(p.id, "")
		}
		return gone
	})
}
