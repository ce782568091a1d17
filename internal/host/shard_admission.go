package host

import "github.com/balsa-raft/balsa/raft"

// rejectedByPeer is called when a peer knows this member with another incarnation. A group with an empty log stops,
// because it would wait for its peers forever, unless the member is to be replaced. One with a log keeps running:
// only a query can tell whether it is superseded, or the peer is outdated or of a second cluster.
func (g *shardGroup) rejectedByPeer(err error) {
	h := g.host
	startsReplacement := h.config.AutoReplace && g.shared == h.registry.first()
	switch {
	case g.raft.Status().LastIndex > 0:
	case h.Replacing() || startsReplacement:
		g.awaitReplacement()
		h.replacing.Store(true)
	// Otherwise the peer has missed this host's replacement.
	case !g.shard.hasHostsLog():
		g.fail(err)
	}
}

// hasHostsLog reports whether the group of all hosts is joined, and has entries here.
func (s *Shard) hasHostsLog() bool {
	hosts := s.host.Group(s.host.hostsGroup())
	if g := s.byHandle[hosts]; g != nil {
		return g.raft.Status().LastIndex > 0
	}
	return hosts != nil && hosts.Status().LastIndex > 0 // its inputJoined is still queued
}

// introduced passes a member's incarnation to the core.
func (g *shardGroup) introduced(peer raft.NodeID, incarnation uint64) {
	g.raft.Introduce(peer, incarnation)
}

// confirmLeader records the incarnation under which a voter knows its leader. Of two confirmations for one member, the
// one with the higher index wins.
func (g *shardGroup) confirmLeader(confirmed raft.Vouch) {
	m, _ := g.shared.knownMembers().Member(confirmed.ID)
	if m.Incarnation == 0 || m.Incarnation == confirmed.Incarnation {
		return // Admit accepts this incarnation already
	}
	for _, entry := range g.shared.confirmations.load() {
		if entry.ID == confirmed.ID && entry.Index >= confirmed.Index {
			return
		}
	}
	g.shared.confirmations.set(confirmed)
	g.host.transport.Recheck() // the previous incarnation may be connected, and must be rejected now
}

// unsafeRejoin is the host's part of raft.Config.UnsafeRejoin (docs/adr/0025). A member that has lost its data is
// rejected as usual while a quorum of the others can replace it. It is admitted only once there is no leader for
// rejoinTimeouts. The next leader then records its incarnation.
type unsafeRejoin struct {
	enabled     bool // constant
	leaderTicks int  // ticks with a leader since Group.admitsAny was set
}

// rejoinTimeouts, in election timeouts, is longer than an ordinary election takes.
const rejoinTimeouts = 3

// tickRejoin is called by the shard, after checkRemoval has updated g.silentTicks.
func (g *shardGroup) tickRejoin() {
	r, timeout := &g.rejoin, g.raft.ElectionTicks()
	switch {
	case !r.enabled:
	case g.silentTicks > rejoinTimeouts*timeout:
		g.shared.admitsAny.Store(true)
		r.leaderTicks = 0
	case g.silentTicks == 0 && g.shared.admitsAny.Load():
		r.leaderTicks++
		// A member that the leader has not admitted must lose this connection, or it would never be replaced.
		if r.leaderTicks > timeout {
			g.shared.admitsAny.Store(false)
			g.host.transport.Recheck()
		}
	}
}

// learnIncarnation gives the core a member's missing incarnation, if the host's first group knows it. That group
// rejects all other incarnations of the member, so the core could not learn another one. What the member has presented
// is not enough: it may have been added again since, with another data directory.
func (g *shardGroup) learnIncarnation(c *raft.ConfigurationAt, member raft.NodeID) (learned bool) {
	h := g.host
	first := h.registry.first()
	if first == nil || first == g.shared {
		return false
	}
	m, _ := first.configuration.Load().Member(member)
	if m.Incarnation == 0 || !h.presented.isOnly(member, m.Incarnation) {
		return false
	}
	if g.shared.introductions.add(c, member, m.Incarnation) {
		h.shard.inbox.Put(input{kind: inputIntroduced, group: g.shared, from: member, incarnation: m.Incarnation}, 0, 0)
	}
	return true
}

// recheck has the transport recheck its connections if the group may reject one, or does not know the incarnation of a
// member that may be connected. The latter waits for the next tick, which covers all groups at once.
func (g *shardGroup) recheck() {
	h := g.host
	now := g.shared.confirmations.list.Load() != nil
	c := g.shared.configuration.Load()
	for _, m := range c.Members {
		if m.ID != h.config.ID {
			now = now || h.presented.mayDiffer(m)
			if m.Incarnation == 0 && !g.learnIncarnation(c, m.ID) {
				g.shard.recheckSoon = true
			}
		}
	}
	if now {
		g.shard.recheckSoon = false
		h.transport.Recheck()
	}
}
