package balsa

import (
	"sync"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
)

// If a majority of the initial members starts with empty directories while the others are down, it bootstraps a second
// cluster with the same ID. So an initial member queries each other one before their first connection. If that peer has
// a log that does not list this data directory, the log is from the first cluster (docs/adr/0025).

// unmetFounders is the set of the initial voters that had no recorded incarnation at this start, and have not passed
// the check since. The current configuration cannot serve: the leader records a survivor as soon as it dials.
type unmetFounders struct{ sync.Map }

func (p *process) listUnmet(members raft.Configuration) {
	if len(p.host.Former()) > 0 || p.host.Replacing() { // neither is an empty directory that bootstraps
		return
	}
	for _, m := range members.Members {
		if m.Suffrage == raft.Voter && m.Incarnation == 0 {
			p.unmet.Store(m.ID, true)
		}
	}
}

// vetFounder stops this member permanently if the peer has survived from an earlier bootstrap.
func (p *process) vetFounder(m transport.Meeting) error {
	if _, unmet := p.unmet.Load(m.Peer); !unmet || p.host.Replacing() {
		return nil
	}
	id := p.host.Identity()
	who, err := m.Ask("")
	known := who
	if err == nil && who.At > 0 {
		known, err = m.Ask(byID + id.Member.Hex())
	}
	s := p.members.Status()
	self, _ := s.Configuration.Member(id.Member)
	peer, _ := s.Configuration.Member(m.Peer)
	// After a membership change this directory may be a replacement that an outdated peer has not heard of.
	bootstrapped := self.Incarnation == id.Incarnation && peer.Suffrage == raft.Voter &&
		(peer.Incarnation == 0 || peer.Incarnation == who.Incarnation && s.Configuration.Change == 0)
	switch {
	case err != nil && bootstrapped && !m.Called:
		return err // the survivor may start between the query and the dial
	case err != nil || who.ClusterID != id.ClusterID || who.Member != m.Peer:
		return nil // the handshake reports what is wrong
	case known.At == 0 || known.Member == id.Member && !p.replacer.isOther(known.Incarnation):
		p.unmet.Delete(m.Peer)
		return nil
	case !bootstrapped || p.replacer.lost.Load():
		return nil
	case known.Member == id.Member || s.Leader != 0: // otherwise this member may just have been removed
		p.host.BegunTwice(m.Peer)
	}
	return p.errOtherBootstrap(m.Peer)
}
