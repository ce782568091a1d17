package host

import (
	"cmp"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/raft"
)

// followConfiguration updates the transport's peers to the members of c, the configuration in force. A nil c means that
// it has not changed. Called by the shard.
//
// Everything that Admit reads is stored before the transport rechecks its connections. Otherwise Admit could accept one
// on stale data, it would never be rechecked, and messages from the wrong incarnation would count.
func (g *shardSide) followConfiguration(c *raft.ConfigurationAt) {
	if c != nil {
		g.configuration.Store(c)
	}
	g.takesPart.Store(g.raft.TakesPart())
	expired := g.confirmations.expire(g.raft.Status().CommitIndex)
	switch {
	case c != nil:
		g.host.followMembers(g.Group, c.Members)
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
func (h *Host) followMembers(g *Group, members []raft.Member) {
	was := g.onShard.peers
	g.onShard.peers = nil
	for _, m := range g.withLostMembers(members) {
		if m.ID != h.config.ID && m.Address != "" {
			g.onShard.peers = append(g.onShard.peers, m)
		}
	}
	for _, m := range g.onShard.peers {
		h.countPeer(m.ID, 1)
	}
	for _, m := range was {
		if p := h.countPeer(m.ID, -1); p.groups == 0 {
			p.leftAt, p.keepTicks = max(h.shard.ticks, 1), uint64(removedPeerTimeouts*g.onShard.raft.ElectionTicks())
		}
	}
	for _, m := range g.onShard.peers {
		// If groups disagree, the one in which this member's address changed last wins. Otherwise a group that was
		// offline for long would restore an old address with every unrelated membership change.
		moved := !slices.ContainsFunc(was, func(w raft.Member) bool { return w.ID == m.ID && w.Address == m.Address })
		if p := h.countPeer(m.ID, 0); moved || p.address == "" {
			h.setAddress(p, cmp.Or(h.config.Addresses[m.ID], m.Address))
		}
	}
}

// countPeer adjusts the number of groups that have a member, and returns its record.
func (h *Host) countPeer(id raft.NodeID, groups int) *peerAddress {
	i := slices.IndexFunc(h.peers, func(p peerAddress) bool { return p.id == id })
	if i < 0 {
		i = len(h.peers)
		h.peers = append(h.peers, peerAddress{id: id})
	}
	p := &h.peers[i]
	if p.groups += groups; p.groups > 0 {
		p.leftAt = 0
	}
	return p
}

func (h *Host) setAddress(p *peerAddress, address string) {
	if p.address != address {
		p.address = address
		h.transport.SetPeer(p.id, address)
	}
}

// removedPeerTimeouts is how many election timeouts the transport keeps a removed member. That is longer than the core
// keeps replicating to it.
const removedPeerTimeouts = 10

// dropPeers removes from the transport the members whose grace period has expired. It also runs a Recheck that was
// deferred to this tick.
func (h *Host) dropPeers() {
	if h.recheckSoon {
		h.recheckSoon = false
		h.transport.Recheck()
	}
	h.peers = slices.DeleteFunc(h.peers, func(p peerAddress) bool {
		gone := p.leftAt != 0 && h.shard.ticks-p.leftAt > p.keepTicks
		if gone {
			h.transport.SetPeer(p.id, "")
		}
		return gone
	})
}

// Find returns the member at an address in the current configuration, and its incarnation. Either is zero if it is
// unknown. The third result is the index of that configuration. The transport calls it for joining servers that know
// only addresses.
func (h *Host) Find(address string) (member raft.NodeID, incarnation uint64, at raft.Index) {
	for _, g := range h.registry.all() {
		c := g.configuration.Load()
		at = c.Index
		for _, m := range c.Members {
			// A member that is leaving may share its address with its replacement.
			leaves := m.Target == raft.NonMember || m.Suffrage == raft.NonMember
			matches := strings.EqualFold(m.Address, address) || h.config.Addresses[m.ID] == address
			if address != "" && matches && (member == 0 || !leaves) {
				member, incarnation = m.ID, m.Incarnation
			}
		}
	}
	return member, incarnation, at
}
