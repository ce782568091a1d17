package balsa

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/discovery"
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

// serveNextGroupQuery returns the group as the version, and discovery.Listing.LearnerAt as the incarnation.
func (p *process) serveNextGroupQuery(member NodeID, after raft.GroupID) (NodeID, uint64, Index) {
	next := discovery.Next(p.host.Groups(), hostsGroup, member, after)
	if next.Group == 0 {
		return 0, 0, 0
	}
	return member, uint64(next.LearnerAt), Index(next.Group)
}
