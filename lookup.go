package balsa

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/wire"
)

// Place is the result of a member lookup, according to the member that was asked: see Config.FindPlace.
type Place struct {
	Cluster uint64 // for Config.Join
	Member  NodeID // the member that was looked up; zero if there is none
	// Incarnation identifies the member's data directory, or is zero if the member has not connected yet. If it has, it
	// must not start with an empty directory: see ErrReplaced.
	Incarnation uint64
	// Version is the version of the configuration behind this result. If two members disagree, the larger Version is
	// right.
	Version Index
}

// FindPlace looks up a member by address. It asks the member at peer for its cluster, and for the member that is listed
// at address. An empty address means the member at peer itself. Both are peer addresses, host:port, not client
// addresses.
//
// A server that was added by its address, and knows only the addresses of its peers, finds its Config.Join and
// Config.ID this way. FindPlace times out after two seconds. It reads only Network and TLS of c.
func (c Config) FindPlace(ctx context.Context, peer, address string) (Place, error) {
	a, err := transport.Config{Network: c.Network, TLS: c.TLS.transport()}.Ask(ctx, peer, address)
	return Place{Cluster: a.ClusterID, Member: a.Member, Incarnation: a.Incarnation, Version: a.At}, err
}

// FindMember is FindPlace by ID. A member of 0.1.0 finds no member by ID, or by an empty address.
func (c Config) FindMember(ctx context.Context, peer string, id NodeID) (Place, error) {
	return c.FindPlace(ctx, peer, byID+id.Hex())
}

// Deprecated: Use [Config.FindPlace].
func FindPlace(ctx context.Context, peer, address string) (Place, error) {
	return Config{}.FindPlace(ctx, peer, address)
}

// Deprecated: Use [Config.FindMember].
func FindMember(ctx context.Context, peer string, id NodeID) (Place, error) {
	return Config{}.FindMember(ctx, peer, id)
}

// Deprecated: Use [Config.FindPlace].
func (t *TLS) FindPlace(ctx context.Context, peer, address string) (Place, error) {
	return Config{TLS: t}.FindPlace(ctx, peer, address)
}

// Deprecated: Use [Config.FindMember].
func (t *TLS) FindMember(ctx context.Context, peer string, id NodeID) (Place, error) {
	return Config{TLS: t}.FindMember(ctx, peer, id)
}

// Queries other than a lookup by address start with one of these prefixes. An older member treats such a query as an
// address, and finds no member.
const (
	byID        = "#" // + hexadecimal member ID: looks up the member with that ID
	connectedAt = "@" // + address: looks up the peer that is connected at that address
	versionOf   = "%" // + hexadecimal group number: asks which command version the responder supports
	anyEntries  = "!" // + hexadecimal group number: asks whether the responder has entries for the group
	readsLabels = "&" // no argument: asks whether the responder supports member names and data
)

// serveQuery responds to a query from another server. A plain address looks up the member at that address, and an empty
// query returns this member.
func (p *process) serveQuery(query string) (member NodeID, incarnation uint64, version Index) {
	c := p.members.Configuration()
	find := func(id NodeID) (NodeID, uint64, Index) {
		m, _ := c.Member(id)
		return m.ID, m.Incarnation, c.Index
	}
	if query == "" || query == readsLabels {
		return p.config.ID, p.host.Identity().Incarnation, c.Index
	}
	if a, is := datadir.AnswerOrigin(p.config.FS, p.config.Dir, query); is {
		return a.Member, a.Incarnation, a.At
	}
	if group, is := strings.CutPrefix(query, versionOf); is {
		number, _ := strconv.ParseUint(group, 16, 64)
		known, joined := p.supportedVersions.Load(raft.GroupID(number))
		if !joined {
			return 0, 0, c.Index
		}
		return p.config.ID, p.host.Identity().Incarnation, Index(known.(uint32))
	}
	if group, is := strings.CutPrefix(query, anyEntries); is {
		return p.serveEntriesQuery(group)
	}
	if q, is := parseReplaceQuery(query); is {
		return p.serveReplaceQuery(q)
	}
	if id, after, is := parseNextGroup(query); is {
		return p.serveNextGroupQuery(id, after)
	}
	if id, is := strings.CutPrefix(query, byID); is {
		wanted, _ := strconv.ParseUint(id, 16, 64)
		return find(NodeID(wanted))
	}
	if address, is := strings.CutPrefix(query, connectedAt); is {
		for id, at := range p.transport.ConnectedAt() {
			if at == address {
				return find(id)
			}
		}
		return 0, 0, c.Index
	}
	return p.host.Find(query)
}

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
