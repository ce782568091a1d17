package balsa

import (
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/raft"
)

// Queries other than a lookup by address start with one of these prefixes. An older member treats such a query as an
// address, and finds no member.
const (
	byID        = "#" // + hexadecimal member ID: looks up the member with that ID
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
	if q, is := peerquery.ParseReplace(query); is {
		return p.serveReplaceQuery(q)
	}
	if id, after, is := parseNextGroup(query); is {
		return p.serveNextGroupQuery(id, after)
	}
	if id, is := strings.CutPrefix(query, byID); is {
		wanted, _ := strconv.ParseUint(id, 16, 64)
		return find(NodeID(wanted))
	}
	if address, is := strings.CutPrefix(query, peerquery.ConnectedAt); is {
		for id, at := range p.transport.ConnectedAt() {
			if at == address {
				return find(id)
			}
		}
		return 0, 0, c.Index
	}
	return p.host.Find(query)
}
