package balsa

import (
	"fmt"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// Queries sent by a member that has lost its data directory. docs/internals/formats.md lists them.

// replaceQuery asks the leader to give a member a new incarnation. With incarnation zero it changes nothing.
type replaceQuery struct {
	member               NodeID
	cluster, incarnation uint64
}

const (
	replaceFormat = wire.AsMember + "%x.%x.%x"
	// nextGroupFormat takes a member ID and a group number. It asks for the next higher group that lists the member.
	nextGroupFormat = "&%x.%x"
)

// Responses to a replaceQuery, sent in the version field.
const (
	replaceNoLeader  Index = 1 + iota
	replacePending         // there is a leader
	replaceConnected       // there is a connection to the member's listed incarnation
	replaceCommitted
)

func (q replaceQuery) String() string {
	return fmt.Sprintf(replaceFormat, uint64(q.member), q.cluster, q.incarnation)
}

// parseReplaceQuery accepts only what String returns, so that the transport has verified the same member.
func parseReplaceQuery(s string) (q replaceQuery, ok bool) {
	_, err := fmt.Sscanf(s, replaceFormat, (*uint64)(&q.member), &q.cluster, &q.incarnation)
	return q, err == nil && q.String() == s
}

func (p *process) serveReplaceQuery(q replaceQuery) (member NodeID, incarnation uint64, state Index) {
	s, id := p.members.Status(), p.host.Identity()
	m, listed := s.Configuration.Member(q.member)
	self, _ := s.Configuration.Member(id.Member)
	switch {
	case !listed || q.cluster != id.ClusterID || self.Incarnation != id.Incarnation: // else it admits any incarnation
		return 0, 0, 0
	case m.Incarnation != q.incarnation && (m.ID == id.Member || p.transport.ConnectedAt()[m.ID] != ""):
		return m.ID, m.Incarnation, replaceConnected
	case s.Leader == 0:
		return m.ID, m.Incarnation, replaceNoLeader
	case s.Role == raft.Leader && q.incarnation != 0:
		r := p.members.Replace(m.ID, q.incarnation)
		if <-r.Done(); r.Err() == nil {
			return m.ID, q.incarnation, replaceCommitted
		}
	}
	return m.ID, m.Incarnation, replacePending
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
