package host

import (
	"sync"

	"github.com/balsa-raft/balsa/raft"
)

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
