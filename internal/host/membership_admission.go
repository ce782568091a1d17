package host

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/host/admission"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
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
//     votes. The old configurations in its log may record a previous incarnation of the leader, which has left and come
//     back since.
//   - A voter has confirmed the peer as leader, under its new incarnation: see confirmations.
//   - The group of all hosts has replaced the peer, or added it again: see replacedHosts.
//   - The application prefers a quorum to safety: see unsafeRejoin.
func (h *Host) Admit(peer raft.NodeID, incarnation uint64) error {
	//mutant:later 5 peer-noted-after-its-admission
	h.presented.note(peer, incarnation)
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
		readmitted := g.admitsAny.Load() && m.Incarnation != 0 && m.Incarnation != incarnation
		//mutant:false wiped-member-admitted
		if !readmitted && g.rejects(c, peer, incarnation) {
			isListed := current || added
			if g.id == h.hostsGroup() || !isListed {
				// The peer logs this. Its directory may be the only copy of another cluster's data.
				return condition.New(condition.OtherDirectory, fmt.Errorf("the cluster knows member %x with another "+
					"data directory than this one, which may have lost what that one acknowledged", uint64(peer)), nil)
			}
			h.replaced.set(peer, incarnation)
		}
		isUnknownToCore := m.Incarnation == 0 || readmitted
		if isUnknownToCore && g.introductions.add(c, peer, incarnation) {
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
	self, _ := c.Member(g.host.config.ID)
	// A member that is being removed counts votes until it knows that the removal is committed: it may be the only one
	// that has that entry.
	return admission.Rejects(g.confirmations.incarnationOf(m), incarnation, g.isSelf(self) || g.takesPart.Load())
}

// ignores reports whether the group must drop a message, although the host has admitted its sender. A connection serves
// all groups, but each group has its own record of the sender's data directory. One that has recorded another directory
// must not count its votes or acknowledgements, because it lacks what the old one had stored.
func (g *Group) ignores(from raft.NodeID, m raft.Message) bool {
	//mutant:false fenced-peer-heard
	if g.isFenced(from) {
		return true
	}
	//mutant:false confirmed-leader-votes
	return g.admittedAsLeaderOnly(from) && !isReplication(m)
}

// isSelf reports whether a configured member is this one. A member with this ID may date from before this one was
// removed and added again (raft's isSelf).
func (g *Group) isSelf(m raft.Member) bool {
	id := g.host.Identity()
	if m.ID != id.Member {
		return false
	}
	isInitial := m.Incarnation == 0 && g.isInitialMember()
	return isInitial || m.Incarnation == id.Incarnation
}

// Rejected is called when a peer has rejected this member's connection. The transport reports the reason with every
// attempt, and logs a warning once a minute, so this logs only at debug level.
func (h *Host) Rejected(peer raft.NodeID, verdict wire.Verdict, reason string) {
	h.logger.Debug("peer rejected this member", "member-id", peer.Hex(), "verdict", verdict.String(), "reason", reason)
	if verdict != wire.WrongIncarnation {
		return
	}
	err := condition.New(condition.Lost, errorf("%w: member %x has rejected it", ErrDataDirLost, uint64(peer)),
		remedy.Join(
			remedy.Do(remedy.MountVolume, "Mount its volume. "),
			remedy.Do(remedy.EnableAutoReplace,
				"If that is lost, and the member is not running elsewhere, set Config.AutoReplace, "),
			remedy.Do(remedy.ReplaceMember, "or remove this member and add a new one")))
	for _, g := range h.registry.all() {
		h.shard.inbox.Put(input{kind: inputRejected, group: g, from: peer, err: err}, 0, 0)
	}
}

// knownMembers returns the configuration by which peers are admitted. The remains of a corrupt log may record outdated
// incarnations, and would reject every peer that can repair it.
func (g *Group) knownMembers() *raft.ConfigurationAt {
	return cmp.Or(g.lostMembers.Load(), g.configuration.Load())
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
