package peerquery

import (
	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// Describe returns the record of a running peer, as far as it concerns the asking member. The record of a peer of 0.1.0
// has no Member. After an error it has what the peer had reported until then.
func (p Peer) Describe(own lineage.Record) (lineage.Record, error) {
	identity, err := p.Identify()
	var listed Lookup
	// Without a configuration, the second query would only delay the first handshakes of every cluster.
	if identity.Cluster == own.Cluster && identity.Version > 0 {
		self, _ := own.Membership.Member(own.Member)
		listed, err = p.FindSelf(identity, own.Member, self.Address)
	}
	return RecordOf(identity, own.Member, listed), err
}

// RecordOf combines the responses to Identify, and to FindSelf for a member.
func RecordOf(identity Lookup, member raft.NodeID, listed Lookup) lineage.Record {
	r := lineage.Record{Cluster: identity.Cluster, Member: identity.Member, Incarnation: identity.Incarnation}
	if listed.Cluster != identity.Cluster { // it was not asked, or another server has taken its address since
		return r
	}
	r.Membership.Index = listed.Version
	switch {
	case listed.Member == member:
		r.Membership.Members = []raft.Member{{ID: member, Incarnation: listed.Incarnation}}
	case identity.findsByID(): // otherwise the member may be listed at another address
		r.Membership.Absent = member
	}
	return r
}
