package host

import (
	"sync"

	"github.com/balsa-raft/balsa/raft"
)

// shown remembers which data folders the connections of peers have shown since the start. Mostly it is one folder for
// each peer, the one that all groups know, and a group whose members change has no reason to have the transport ask
// about its connections again (Recheck). That would ask all groups: with thousands of them it would take longer than
// all else.
type shown struct {
	mu    sync.Mutex
	peers map[raft.NodeID]shownFolder
	full  bool // some were left out: nothing is known of those that are not there
}

type shownFolder struct {
	incarnation uint64
	others      bool // there were connections with other folders, too
}

// shownMax bounds the peers that are remembered. Strangers can make up as many as they want.
const shownMax = 1 << 12

// note takes in a connection. It comes before the groups are asked whether they admit it. So a configuration that comes
// into force meanwhile is either asked, too, or its group finds the connection here.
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
		s.peers = map[raft.NodeID]shownFolder{}
	}
	s.peers[peer] = f
}

// mayDiffer reports whether there can be a connection that shows another folder of a member than m says.
func (s *shown) mayDiffer(m raft.Member) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, known := s.peers[m.ID]
	if !known {
		return s.full
	}
	return f.others || m.Incarnation != 0 && m.Incarnation != f.incarnation
}

// isOnly reports whether the peer has shown this folder, and no other.
func (s *shown) isOnly(peer raft.NodeID, incarnation uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.peers[peer] == shownFolder{incarnation: incarnation}
}

// learnFolder tells the core the folder of a member that the group does not know with one, if the host's first group
// knows it. That group refuses all other folders of this member, so the core could not learn of another one. What the
// member has shown alone is not enough: it may have been added again since, with another folder.
func (g *Group) learnFolder(c *raft.ConfigurationAt, member raft.NodeID) (learned bool) {
	h := g.host
	first := h.directory.first()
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

// recheck has the transport ask again about its connections, if the group may have an objection to one, or does not
// know the folder of a member, which may be connected. The second can wait for the next tick, when it is done for all
// groups at once. Called by the shard.
func (g *Group) recheck() {
	h := g.host
	now := g.vouch.words.Load() != nil
	c := g.configuration.Load()
	for _, m := range c.Members {
		if m.ID != h.config.ID {
			now = now || h.shown.mayDiffer(m)
			if m.Incarnation == 0 && !g.learnFolder(c, m.ID) {
				h.recheckSoon = true
			}
		}
	}
	if now {
		h.recheckSoon = false
		h.transport.Recheck()
	}
}

// introductions are the members whose folders a group's core was told of since configuration of came into force.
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
