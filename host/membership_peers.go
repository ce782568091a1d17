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
	ended := g.vouch.end(g.raft.Status().CommitIndex)
	switch {
	case c != nil:
		g.host.followMembers(g.Group, c.Members)
		g.recheck()
	case ended:
		g.host.transport.Recheck()
	}
}

// peerAddress is what the transport knows of a member.
type peerAddress struct {
	id      raft.NodeID
	address string
	groups  int    // that have it as a member
	left    uint64 // Shard.ticks when it was found to have left the last of them; zero for a member
	stays   uint64 // how many ticks the transport keeps it after that
}

// followMembers gives the transport the members of a group, if they have changed. It keeps removed members for a while,
// because the leader still has to notify them.
func (h *Host) followMembers(g *Group, are []raft.Member) {
	was := g.onShard.followed
	g.onShard.followed = nil
	for _, m := range g.withFormerMembers(are) {
		if m.ID != h.config.ID && m.Address != "" {
			g.onShard.followed = append(g.onShard.followed, m)
		}
	}
	for _, m := range g.onShard.followed {
		h.countPeer(m.ID, 1)
	}
	for _, m := range was {
		if p := h.countPeer(m.ID, -1); p.groups == 0 {
			p.left, p.stays = max(h.shard.ticks, 1), uint64(departure*g.onShard.raft.ElectionTicks())
		}
	}
	for _, m := range g.onShard.followed {
		// Of several groups the one counts whose members have changed last. A group that was away for long would
		// otherwise bring an old address back with each change of other members.
		moved := !slices.ContainsFunc(was, func(w raft.Member) bool { return w.ID == m.ID && w.Address == m.Address })
		if p := h.countPeer(m.ID, 0); moved || p.address == "" {
			h.setAddress(p, cmp.Or(h.config.Addresses[m.ID], m.Address))
		}
	}
}

// countPeer adds to the number of groups that have a member, and returns what is known of it.
func (h *Host) countPeer(id raft.NodeID, groups int) *peerAddress {
	i := slices.IndexFunc(h.peers, func(p peerAddress) bool { return p.id == id })
	if i < 0 {
		i = len(h.peers)
		h.peers = append(h.peers, peerAddress{id: id})
	}
	p := &h.peers[i]
	if p.groups += groups; p.groups > 0 {
		p.left = 0
	}
	return p
}

func (h *Host) setAddress(p *peerAddress, address string) {
	if p.address != address {
		p.address = address
		h.transport.SetPeer(p.id, address)
	}
}

// departure is how many election timeouts the transport keeps a member that has left. It is longer than raft goes
// on with it.
const departure = 10

// dropPeers makes the transport forget the members that have left long ago. It also does a Recheck that was put off
// until this tick.
func (h *Host) dropPeers() {
	if h.recheckSoon {
		h.recheckSoon = false
		h.transport.Recheck()
	}
	h.peers = slices.DeleteFunc(h.peers, func(p peerAddress) bool {
		gone := p.left != 0 && h.shard.ticks-p.left > p.stays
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
			isThere := strings.EqualFold(m.Address, address) || h.config.Addresses[m.ID] == address
			if address != "" && isThere && (member == 0 || !leaves) {
				member, incarnation = m.ID, m.Incarnation
			}
		}
	}
	return member, incarnation, at
}
