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
//   - A voter has confirmed the peer as leader, under its new incarnation: see vouch.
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
		h.shard.inbox.Put(input{kind: inputRejected, group: g, from: peer, err: err}, 0, 0)
	}
}

// rejectedByPeer is called when a peer knows this member with another incarnation. A group with an empty log stops,
// because it would wait for its peers forever, unless the member is to be replaced. One with a log keeps running:
// only a query can tell whether it is superseded, or the peer is outdated or of a second cluster.
func (g *shardSide) rejectedByPeer(err error) {
	h := g.host
	switch hosts := h.Group(allHosts); {
	case g.raft.Status().LastIndex > 0:
	case h.Replacing() || h.config.AutoReplace && g.Group == h.registry.first():
		g.awaitReplacement()
		h.replacing.Store(true)
	// Otherwise the peer has missed this host's replacement.
	case hosts == nil || hosts.onShard.raft.Status().LastIndex == 0:
		g.fail(err)
	}
}

// unknownTo is called when another member reports that this server is not in the cluster.
//
// A server with an empty log was meant to bootstrap the cluster. That has happened without it, so it stops at once. Any
// other server may have been added again without the other member's knowledge, or have a leader already. It stops only
// if no leader contacts it for two election timeouts. Meanwhile it asks the voters again: one with a newer
// configuration says so, and confirms the leader's incarnation.
func (g *shardSide) unknownTo(member raft.NodeID) {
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
func (g *shardSide) introduced(peer raft.NodeID, incarnation uint64) {
	g.raft.Introduce(peer, incarnation)
}

// vouch holds what voters have reported about the incarnations of leaders. A voter confirms a leader that an
// outdated local configuration records with another incarnation: see raft/vouch.go. There is at most one Vouch for each
// member. The shard writes them; Admit and Receive read them.
type vouch struct {
	words atomic.Pointer[[]raft.Vouch] // copy-on-write; nil: none
}

func (v *vouch) load() []raft.Vouch {
	if words := v.words.Load(); words != nil {
		return *words
	}
	return nil
}

// folder returns the incarnation that member m must have, or zero if any will do.
func (v *vouch) folder(m raft.Member) uint64 {
	for _, of := range v.load() {
		if of.ID == m.ID && m.Incarnation != 0 {
			return of.Incarnation
		}
	}
	return m.Incarnation
}

// keep stores a member's Vouch, and replaces its earlier one.
func (v *vouch) keep(said raft.Vouch) {
	words := slices.DeleteFunc(slices.Clone(v.load()), func(of raft.Vouch) bool { return of.ID == said.ID })
	words = append(words, said)
	v.words.Store(&words)
}

// end forgets every Vouch up to entry commit, because the configuration here is as new. It reports whether there
// was any.
func (v *vouch) end(commit raft.Index) (ended bool) {
	words := v.load()
	isOld := func(of raft.Vouch) bool { return of.Index <= commit }
	if !slices.ContainsFunc(words, isOld) {
		return false
	}
	if words = slices.DeleteFunc(slices.Clone(words), isOld); len(words) == 0 {
		v.words.Store(nil)
	} else {
		v.words.Store(&words)
	}
	return true
}

// vouchedFor records the incarnation under which a voter knows its leader. Of two Vouches for one member, the one with
// the later entry counts.
func (g *Group) vouchedFor(said raft.Vouch) {
	m, _ := g.knownMembers().Member(said.ID)
	if m.Incarnation == 0 || m.Incarnation == said.Incarnation {
		return // Admit accepts this incarnation already
	}
	for _, of := range g.vouch.load() {
		if of.ID == said.ID && of.Index >= said.Index {
			return
		}
	}
	g.vouch.keep(said)
	g.host.transport.Recheck() // the previous incarnation may be connected, and must be rejected now
}

// leadsOnly reports whether a peer was accepted only because a voter has confirmed its incarnation. Then it may lead
// this member, and nothing else that it says counts.
func (g *Group) leadsOnly(peer raft.NodeID) bool {
	for _, of := range g.vouch.load() {
		if of.ID == peer {
			m, _ := g.knownMembers().Member(peer)
			return m.Incarnation != 0 && m.Incarnation != of.Incarnation
		}
	}
	return false
}

// isLeaders reports whether m is a message by which a leader brings its followers forward.
func isLeaders(m raft.Message) bool {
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
	enabled bool        // constant
	open    atomic.Bool // Admit accepts any incarnation
	led     int         // owned by the shard: ticks with a leader since then
}

// rejoinTimeouts, in election timeouts, is longer than an ordinary election takes.
const rejoinTimeouts = 3

// tickRejoin is called by the shard, after checkRemoval has updated g.silence.
func (g *shardSide) tickRejoin() {
	r, timeout := &g.rejoin, g.raft.ElectionTicks()
	switch {
	case !r.enabled:
	case g.silence > rejoinTimeouts*timeout:
		r.open.Store(true)
		r.led = 0
	case g.silence == 0 && r.open.Load():
		// A member that the leader has not admitted must lose this connection, or it would never be replaced.
		if r.led++; r.led > timeout {
			r.open.Store(false)
			g.host.transport.Recheck()
		}
	}
}

// shown remembers the incarnations that peers have presented since the start. Usually each peer has one, which all
// groups know, and then a membership change needs no Recheck of the connections. Recheck asks all groups, which with
// thousands of them would dominate everything else.
type shown struct {
	mu    sync.Mutex
	peers map[raft.NodeID]shownIncarnation
	full  bool // some were left out: nothing is known of those that are not there
}

type shownIncarnation struct {
	incarnation uint64
	others      bool // there were connections with other incarnations too
}

// shownMax bounds the peers that are remembered. Unidentified connections can make up as many as they want.
const shownMax = 1 << 12

// note records a connection, before the groups are asked to admit it. So a configuration that comes into force
// meanwhile is either asked too, or its group finds the connection here.
func (s *shown) note(peer raft.NodeID, incarnation uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, known := s.peers[peer]
	switch {
	case known && f.incarnation == incarnation:
		return
	case known:
		f.others = true
	case len(s.peers) >= shownMax:
		s.full = true
		return
	default:
		f.incarnation = incarnation
	}
	if s.peers == nil {
		s.peers = map[raft.NodeID]shownIncarnation{}
	}
	s.peers[peer] = f
}

// mayDiffer reports whether a connection may have presented another incarnation of a member than m has.
func (s *shown) mayDiffer(m raft.Member) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, known := s.peers[m.ID]
	if !known {
		return s.full
	}
	return f.others || m.Incarnation != 0 && m.Incarnation != f.incarnation
}

// isOnly reports whether the peer has presented this incarnation, and no other.
func (s *shown) isOnly(peer raft.NodeID, incarnation uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.peers[peer] == shownIncarnation{incarnation: incarnation}
}

// learnIncarnation gives the core a member's missing incarnation, if the host's first group knows it. That group
// rejects all other incarnations of the member, so the core could not learn another one. What the member has presented
// is not enough: it may have been added again since, with another data directory.
func (g *Group) learnIncarnation(c *raft.ConfigurationAt, member raft.NodeID) (learned bool) {
	h := g.host
	first := h.registry.first()
	if first == nil || first == g {
		return false
	}
	m, _ := first.configuration.Load().Member(member)
	if m.Incarnation == 0 || !h.shown.isOnly(member, m.Incarnation) {
		return false
	}
	if g.introductions.isNew(c, member, m.Incarnation) {
		h.shard.inbox.Put(input{kind: inputIntroduced, group: g, from: member, incarnation: m.Incarnation}, 0, 0)
	}
	return true
}

// recheck has the transport admit its connections again, if the group may object to one, or lacks the incarnation of a
// member that may be connected. The latter can wait for the next tick, which does it for all groups at once. Called by
// the shard.
func (g *Group) recheck() {
	h := g.host
	now := g.vouch.words.Load() != nil
	c := g.configuration.Load()
	for _, m := range c.Members {
		if m.ID != h.config.ID {
			now = now || h.shown.mayDiffer(m)
			if m.Incarnation == 0 && !g.learnIncarnation(c, m.ID) {
				h.recheckSoon = true
			}
		}
	}
	if now {
		h.recheckSoon = false
		h.transport.Recheck()
	}
}

// introductions are the members whose incarnations a group's core has received since configuration of came into force.
// Guarded by its mu.
type introductions struct {
	mu      sync.Mutex
	of      *raft.ConfigurationAt
	members []introduction
}

type introduction struct {
	member      raft.NodeID
	incarnation uint64
}

// isNew notes an introduction. It reports whether the core does not know it yet.
func (i *introductions) isNew(of *raft.ConfigurationAt, member raft.NodeID, incarnation uint64) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.of != of {
		i.of, i.members = of, nil
	}
	for k := range i.members {
		if m := &i.members[k]; m.member == member {
			isNew := m.incarnation != incarnation
			m.incarnation = incarnation
			return isNew
		}
	}
	i.members = append(i.members, introduction{member, incarnation})
	return true
}
