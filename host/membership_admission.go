package host

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// Admit decides whether to accept a connection with peer, whose data directory has the given incarnation. The transport
// calls it for every connection, in both directions.
//
// A peer is rejected if the local configuration records another incarnation for it: the peer has lost its disk, and
// with it its votes and acknowledgements. Five cases are still accepted:
//
//   - The peer is not in the local configuration. That may be older than the one that adds the peer, or newer than the
//     last one that the peer knows.
//   - This member does not take part yet with its current incarnation. It is catching up, and neither votes nor counts
//     votes. The old configurations in its log may record a former incarnation of the leader, which has left and come
//     back since.
//   - A voter has vouched for the peer as leader, under its new incarnation: see vouch.
//   - The group of all hosts has replaced the peer, or added it again: see replacedHosts.
//   - The application prefers a quorum to safety: see unsafeRejoin.
func (h *Host) Admit(peer raft.NodeID, incarnation uint64) error {
	h.shown.note(peer, incarnation)
	listed := h.listedHost(peer)
	current := listed.ID != 0 && listed.Incarnation == incarnation
	added := listed.Suffrage == raft.Learner && listed.Incarnation == 0
	if current && h.replaced.of(peer) != 0 {
		h.replaced.set(peer, incarnation)
	}
	for _, g := range h.registry.all() {
		c := g.knownMembers()
		m, ok := c.Member(peer)
		if !ok {
			continue
		}
		readmitted := g.rejoin.open.Load() && m.Incarnation != 0 && m.Incarnation != incarnation
		//mutant:false wiped-member-admitted
		if !readmitted && g.rejects(c, peer, incarnation) {
			if g.id == allHosts || !current && !added {
				// The peer logs this. Its directory may be the only copy of another cluster's data.
				return condition.New(condition.OtherDirectory, fmt.Errorf("the cluster knows member %x with another "+
					"data directory than this one, which may have lost what that one acknowledged", uint64(peer)), "")
			}
			h.replaced.set(peer, incarnation)
		}
		if (m.Incarnation == 0 || readmitted) && g.introductions.isNew(c, peer, incarnation) {
			if readmitted {
				h.logger.Warn("admitted a member that has lost its data, because there is no quorum without it; "+
					"writes that only unreachable members have may be lost", "member-id", peer.Hex())
			}
			h.shard.inbox.Put(input{kind: inputIntroduced, group: g, from: peer, incarnation: incarnation}, 0, 0)
		}
	}
	return nil
}

// rejects reports whether the group, whose configuration is c, must ignore a peer with this incarnation.
func (g *Group) rejects(c *raft.ConfigurationAt, peer raft.NodeID, incarnation uint64) bool {
	m, _ := c.Member(peer)
	if known := g.vouch.folder(m); known == 0 || known == incarnation {
		return false
	}
	h := g.host
	self, member := c.Member(h.config.ID)
	// An entry with this member's ID may be from before it was removed and added again. It means this member only
	// if it has the same incarnation, or has none while this member is an initial one (raft's isMe).
	isMe := self.Incarnation == h.Identity().Incarnation || self.Incarnation == 0 && g.isFounder()
	// A member that leaves counts votes until it knows that this is committed: it may be the only one that
	// knows of it.
	return member && isMe || g.takesPart.Load()
}

// Refused is called when a peer has rejected this member's connection, with its reason. The transport repeats the
// reason with every attempt, and warns of it once a minute, so this logs only at debug level.
func (h *Host) Refused(peer raft.NodeID, verdict wire.Verdict, reason string) {
	h.logger.Debug("peer rejected this member", "member-id", peer.Hex(), "verdict", verdict.String(), "reason", reason)
	if verdict != wire.WrongIncarnation {
		return
	}
	err := condition.New(condition.Lost, errorf("%w: member %x has rejected it", ErrReplaced, uint64(peer)),
		"Mount its volume. If that is lost, set Config.AutoReplace, or remove this member and add a new one")
	for _, g := range h.registry.all() {
		h.shard.inbox.Put(input{kind: inputRefused, group: g, from: peer, err: err}, 0, 0)
	}
}

// refusedByPeer is called when a peer knows this member with another incarnation. A group with an empty log stops,
// because it would wait for its peers forever, unless the member is to be replaced. One with a log keeps running:
// only a query can tell whether it is superseded, or the peer is outdated or of a second cluster.
func (g *Group) refusedByPeer(err error) {
	h := g.host
	switch hosts := h.Group(allHosts); {
	case g.raft.Status().LastIndex > 0:
	case h.Replacing() || h.config.AutoReplace && g == h.registry.first():
		g.awaitReplacement()
		h.replacing.Store(true)
	case hosts == nil || hosts.raft.Status().LastIndex == 0: // otherwise the peer has missed this host's replacement
		g.fail(err)
	}
}

// unknownTo is called when another member reports that this server is not in the cluster.
//
// A server with an empty log was meant to bootstrap the cluster. That has happened without it, so it stops at once. Any
// other server may have been added again without the other member's knowledge, or have a leader already. It stops only
// if no leader contacts it for two election timeouts. Meanwhile it asks the voters again: one with a newer
// configuration says so, and vouches for the leader's incarnation.
func (g *Group) unknownTo(member raft.NodeID) {
	if g.stranger == 0 {
		g.silence = 0
	}
	g.stranger = member
	s := g.raft.Status()
	if s.LastIndex == 0 && s.Leader == 0 { // there is no leader, too, once the connection to it has broken
		g.fail(errorf("%w: its log is empty, and member %x reports that it is no longer in the cluster; to make "+
			"it a member again, empty its data directory, add it, and let it join",
			ErrRemoved, uint64(member)))
	}
}

// introduced passes a member's incarnation to the core.
func (g *Group) introduced(peer raft.NodeID, incarnation uint64) { g.raft.Introduce(peer, incarnation) }
