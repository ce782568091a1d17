package peerquery

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// Describe returns the record of a running peer, as far as it concerns the asking member. After an error it has what
// the peer had reported until then.
func (p Peer) Describe(own lineage.Record) (lineage.Record, error) {
	identity, err := p.Identify()
	var listed Lookup
	// Without a configuration, the second query would only delay the first handshakes of every cluster.
	if identity.Cluster == own.Cluster && identity.Version > 0 {
		listed, err = p.FindID(own.Member)
	}
	return RecordOf(identity, own.Member, listed), err
}

// RecordOf combines the responses to Identify, and to FindID for a member.
func RecordOf(identity Lookup, member raft.NodeID, listed Lookup) lineage.Record {
	r := lineage.Record{Cluster: identity.Cluster, Member: identity.Member, Incarnation: identity.Incarnation}
	if listed.Cluster != identity.Cluster { // it was not asked, or another server has taken its address since
		return r
	}
	r.Membership.Index = listed.Version
	if listed.Member == member {
		r.Membership.Members = []raft.Member{{ID: member, Incarnation: listed.Incarnation}}
	} else if identity.Member != 0 { // 0.1.0 finds no member by its ID, which must not stop this one
		r.Membership.Absent = member
	}
	return r
}

// errChanged means that several responses of a peer do not describe one configuration.
var errChanged = errors.New("the peer's configuration has changed between two queries")

// DescribeMembers returns the record of a running peer, with the members that concern the asking one: the member at its
// address, and those of its own configuration. The record of a peer without a log or an ID has no members.
func (p Peer) DescribeMembers(own lineage.Record) (lineage.Record, error) {
	identity, err := p.Identify()
	r := lineage.Record{Cluster: identity.Cluster, Member: identity.Member, Incarnation: identity.Incarnation}
	if err != nil || identity.Version == 0 || identity.Member == 0 || own.Address() == "" {
		return r, err
	}
	rival, err := p.FindAddress(own.Address())
	if err != nil {
		return r, err
	}
	wanted := []raft.Member{{ID: rival.Member, Address: own.Address()}}
	for _, m := range own.Membership.Members {
		wanted = append(wanted, raft.Member{ID: m.ID})
	}
	r.Membership.Index = identity.Version
	for _, m := range wanted {
		if m.ID == 0 || r.Lists(m.ID) {
			continue
		}
		found, err := p.FindID(m.ID)
		switch {
		case err != nil:
			return r, err
		case found.Cluster != identity.Cluster || found.Version != identity.Version:
			return r, errChanged
		case found.Member == m.ID:
			m.Incarnation = found.Incarnation
			r.Membership.Members = append(r.Membership.Members, m)
		}
	}
	return r, nil
}
