package host

import (
	"sync"

	"github.com/balsa-raft/balsa/raft"
)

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

// shownMax bounds the peers that are remembered. Strangers can make up as many as they want.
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
