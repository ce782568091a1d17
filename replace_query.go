package balsa

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/raft"
)

// Queries sent by a member that has lost its data directory. docs/internals/formats.md lists them.

// nextGroupFormat takes a member ID and a group number. It asks for the next higher group that lists the member.
const nextGroupFormat = "&%x.%x"

func (p *process) serveReplaceQuery(q peerquery.Replace) (member NodeID, incarnation uint64, state Index) {
	s, id := p.members.Status(), p.host.Identity()
	m, listed := s.Configuration.Member(q.Member)
	self, _ := s.Configuration.Member(id.Member)
	switch {
	case !listed || q.Cluster != id.ClusterID || self.Incarnation != id.Incarnation: // else it admits any incarnation
		return 0, 0, 0
	case m.Incarnation != q.Incarnation && (m.ID == id.Member || p.transport.ConnectedAt()[m.ID] != ""):
		return m.ID, m.Incarnation, peerquery.Connected
	case s.Leader == 0:
		return m.ID, m.Incarnation, peerquery.NoLeader
	case s.Role == raft.Leader && q.Incarnation != 0:
		r := p.members.Replace(m.ID, q.Incarnation)
		if <-r.Done(); r.Err() == nil {
			return m.ID, q.Incarnation, peerquery.Committed
		}
	}
	return m.ID, m.Incarnation, peerquery.Pending
}

func parseNextGroup(s string) (member NodeID, after raft.GroupID, ok bool) {
	_, err := fmt.Sscanf(s, nextGroupFormat, (*uint64)(&member), (*uint64)(&after))
	return member, after, err == nil
}

// serveNextGroupQuery returns the group as the version. It skips groups that have not bootstrapped yet, because they
// may need the member as an initial member.
func (p *process) serveNextGroupQuery(member NodeID, after raft.GroupID) (NodeID, uint64, Index) {
	next := hostsGroup
	for _, g := range p.host.Groups() {
		if g.ID() <= after || g.ID() >= next {
			continue
		}
		c := g.Configuration()
		if _, listed := c.Member(member); listed && c.Index > 0 {
			next = g.ID()
		}
	}
	if next == hostsGroup {
		return 0, 0, 0
	}
	return member, 0, Index(next)
}
