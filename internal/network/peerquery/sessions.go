package peerquery

import "github.com/balsa-raft/balsa/raft"

// SessionSupport is the response of a member that can read a registration with a random session ID.
type SessionSupport struct {
	ByAll   bool   // it knows that all members can
	Members uint64 // a hash of the IDs of the members in its configuration
}

// SessionSupport asks whether the peer supports random session IDs. If it does not, the Lookup has no member, and has
// the index of the peer's configuration.
func (p Peer) SessionSupport() (Lookup, SessionSupport, error) {
	l, err := p.FindAddress(sessionsForm)
	if l.Member == 0 {
		return l, SessionSupport{}, err
	}
	return Lookup{Cluster: l.Cluster, Member: l.Member}, SessionSupport{l.Version == 1, l.Incarnation}, err
}

func serveSessionSupport(self raft.NodeID, s SessionSupport) (raft.NodeID, uint64, raft.Index) {
	if s.ByAll {
		return self, s.Members, 1
	}
	return self, s.Members, 0
}
