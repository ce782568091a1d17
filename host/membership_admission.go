package host

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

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
//     votes. The old configurations in its log may record a previous incarnation of the leader, which has left and come
//     back since.
//   - A voter has confirmed the peer as leader, under its new incarnation: see confirmations.
//   - The group of all hosts has replaced the peer, or added it again: see replacedHosts.
//   - The application prefers a quorum to safety: see unsafeRejoin.
func (h *Host) Admit(peer raft.NodeID, incarnation uint64) error {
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
			if g.id == allHosts || !isListed {
				// The peer logs this. Its directory may be the only copy of another cluster's data.
				return condition.New(condition.OtherDirectory, fmt.Errorf("the cluster knows member %x with another "+
					"data directory than this one, which may have lost what that one acknowledged", uint64(peer)), "")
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
	if want := g.confirmations.incarnationOf(m); want == 0 || want == incarnation {
		return false
	}
	self, _ := c.Member(g.host.config.ID)
	// A member that is being removed counts votes until it knows that the removal is committed: it may be the only one
	// that has that entry.
	return g.isSelf(self) || g.takesPart.Load()
}

// ignores reports whether the group must drop a message, although the host has admitted its sender.
func (g *Group) ignores(from raft.NodeID, m raft.Message) bool {
	//mutant:false fenced-peer-heard
	if g.isFenced(from) {
		return true
	}
	//mutant:false confirmed-leader-votes
	return g.admittedAsLeaderOnly(from) && !isReplication(m)
}

// isSelf reports whether a configured member is this one. A member with this ID may date from before this one was
// removed and added again (raft's isMe).
func (g *Group) isSelf(m raft.Member) bool {
	id := g.host.Identity()
	if m.ID != id.Member {
		return false
	}
	isInitial := m.Incarnation == 0 && g.isInitialMember()
	return isInitial || m.Incarnation == id.Incarnation
}

// Refused is called when a peer has rejected this member's connection. The transport reports the reason with every
// attempt, and logs a warning once a minute, so this logs only at debug level.
func (h *Host) Refused(peer raft.NodeID, verdict wire.Verdict, reason string) {
	h.logger.Debug("peer rejected this member", "member-id", peer.Hex(), "verdict", verdict.String(), "reason", reason)
	if verdict != wire.WrongIncarnation {
		return
	}
	err := condition.New(condition.Lost, errorf("%w: member %x has rejected it", ErrReplaced, uint64(peer)),
		"Mount its volume. If that is lost, set Config.AutoReplace, or remove this member and add a new one")
	for _, g := range h.registry.all() {
		h.shard.inbox.Put(input{kind: inputRejected, group: g, from: peer, err: err}, 0, 0)
	}
}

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
	hosts := s.host.Group(allHosts)
	if g := s.byHandle[hosts]; g != nil {
		return g.raft.Status().LastIndex > 0
	}
	return hosts != nil && hosts.Status().LastIndex > 0 // its inputJoined is still queued
}

// reportedRemoved is called when another member reports that this server is not in the cluster.
//
// A server with an empty log was meant to bootstrap the cluster. That has happened without it, so it stops at once. Any
// other server may have been added again without the other member's knowledge, or have a leader already. It stops only
// if no leader contacts it for two election timeouts. Meanwhile it asks the voters again: one with a newer
// configuration says so, and confirms the leader's incarnation.
func (g *shardGroup) reportedRemoved(member raft.NodeID) {
	if g.removalReporter == 0 {
		g.silentTicks = 0
	}
	g.removalReporter = member
	s := g.raft.Status()
	if s.LastIndex == 0 && s.Leader == 0 { // Leader is also zero once the connection to the leader has broken
		g.fail(errorf("%w: its log is empty, and member %x reports that it is no longer in the cluster; to make "+
			"it a member again, empty its data directory, add it, and let it join",
			ErrRemoved, uint64(member)))
	}
}

// introduced passes a member's incarnation to the core.
func (g *shardGroup) introduced(peer raft.NodeID, incarnation uint64) {
	g.raft.Introduce(peer, incarnation)
}

// confirmations holds what voters have reported about the incarnations of leaders. A voter confirms a leader that an
// outdated local configuration records with another incarnation: see raft/incarnation_confirm.go. There is at most one
// raft.Vouch for each member. The shard writes them; Admit and Receive read them.
type confirmations struct {
	list atomic.Pointer[[]raft.Vouch] // copy-on-write; nil: none
}

func (v *confirmations) load() []raft.Vouch {
	if list := v.list.Load(); list != nil {
		return *list
	}
	return nil
}

// incarnationOf returns the incarnation that member m must have, or zero if any is accepted.
func (v *confirmations) incarnationOf(m raft.Member) uint64 {
	for _, entry := range v.load() {
		if entry.ID == m.ID && m.Incarnation != 0 {
			return entry.Incarnation
		}
	}
	return m.Incarnation
}

// set stores a member's confirmation, replacing any earlier one.
func (v *confirmations) set(confirmed raft.Vouch) {
	list := slices.DeleteFunc(slices.Clone(v.load()), func(entry raft.Vouch) bool { return entry.ID == confirmed.ID })
	list = append(list, confirmed)
	v.list.Store(&list)
}

// expire drops the confirmations up to index commit, because the local configuration is now at least as new. It reports
// whether there were any.
func (v *confirmations) expire(commit raft.Index) (expired bool) {
	list := v.load()
	isOld := func(entry raft.Vouch) bool { return entry.Index <= commit }
	if !slices.ContainsFunc(list, isOld) {
		return false
	}
	list = slices.DeleteFunc(slices.Clone(list), isOld)
	if len(list) == 0 {
		v.list.Store(nil)
	} else {
		v.list.Store(&list)
	}
	return true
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

// admittedAsLeaderOnly reports whether a peer was admitted only because a voter has confirmed its incarnation. It may
// then act as this member's leader, and its other messages are dropped.
func (g *Group) admittedAsLeaderOnly(peer raft.NodeID) bool {
	for _, entry := range g.confirmations.load() {
		if entry.ID == peer {
			m, _ := g.knownMembers().Member(peer)
			return m.Incarnation != 0 && m.Incarnation != entry.Incarnation
		}
	}
	return false
}

// isReplication reports whether m is a message with which a leader replicates to its followers.
func isReplication(m raft.Message) bool {
	switch m.(type) {
	case raft.AppendEntries, raft.InstallSnapshot:
		return true
	default:
		return false
	}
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

// presented records the incarnations that peers have presented since the start. Usually each peer has one, which all
// groups know, and then a membership change needs no Recheck of the connections. Recheck consults every group, which
// would dominate the CPU time with thousands of groups.
type presented struct {
	mu    sync.Mutex
	peers map[raft.NodeID]presentedIncarnation
	full  bool // presentedMax was reached, so a missing peer may have connected too
}

type presentedIncarnation struct {
	incarnation uint64
	others      bool // there were connections with other incarnations too
}

// presentedMax bounds the recorded peers, because unidentified connections can claim any number of IDs.
const presentedMax = 1 << 12

// note records a connection before the groups are asked to admit it. So a configuration that comes into force meanwhile
// is either checked by Admit, or its group finds the connection here.
func (s *presented) note(peer raft.NodeID, incarnation uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, known := s.peers[peer]
	switch {
	case known && f.incarnation == incarnation:
		return
	case known:
		f.others = true
	case len(s.peers) >= presentedMax:
		s.full = true
		return
	default:
		f.incarnation = incarnation
	}
	if s.peers == nil {
		s.peers = map[raft.NodeID]presentedIncarnation{}
	}
	s.peers[peer] = f
}

// mayDiffer reports whether a connection may have presented another incarnation of a member than m has.
func (s *presented) mayDiffer(m raft.Member) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, known := s.peers[m.ID]
	if !known {
		return s.full
	}
	return f.others || m.Incarnation != 0 && m.Incarnation != f.incarnation
}

// isOnly reports whether the peer has presented this incarnation, and no other.
func (s *presented) isOnly(peer raft.NodeID, incarnation uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.peers[peer] == presentedIncarnation{incarnation: incarnation}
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
// member that may be connected. The latter waits for the next tick, which covers all groups at once. Called by the
// shard.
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

// introductions records the incarnations that a group's core has been given since config came into force. Guarded by
// its mu.
type introductions struct {
	mu      sync.Mutex
	config  *raft.ConfigurationAt
	members []introduction
}

type introduction struct {
	member      raft.NodeID
	incarnation uint64
}

// add records an introduction, and reports whether it is new to the core.
func (i *introductions) add(config *raft.ConfigurationAt, member raft.NodeID, incarnation uint64) (isNew bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.config != config {
		i.config, i.members = config, nil
	}
	for k := range i.members {
		if m := &i.members[k]; m.member == member {
			isNew = m.incarnation != incarnation
			m.incarnation = incarnation
			return isNew
		}
	}
	i.members = append(i.members, introduction{member, incarnation})
	return true
}
