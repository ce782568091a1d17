// Package peerquery has the peer queries that both package balsa and a starting server send.
// docs/internals/formats.md lists all queries.
package peerquery

import (
	"fmt"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// ConnectedAt, followed by an address, looks up the peer that is connected at that address.
const ConnectedAt = "@"

// Replace asks the leader to give a member a new incarnation. With incarnation zero it changes nothing.
type Replace struct {
	Member               raft.NodeID
	Cluster, Incarnation uint64
}

const replaceFormat = wire.AsMember + "%x.%x.%x"

// Responses to Replace, sent in the version field.
const (
	NoLeader  raft.Index = 1 + iota
	Pending              // there is a leader
	Connected            // there is a connection to the member's listed incarnation
	Committed
)

func (q Replace) String() string {
	return fmt.Sprintf(replaceFormat, uint64(q.Member), q.Cluster, q.Incarnation)
}

// ParseReplace accepts only what String returns, so that the transport has verified the same member.
func ParseReplace(s string) (q Replace, ok bool) {
	_, err := fmt.Sscanf(s, replaceFormat, (*uint64)(&q.Member), &q.Cluster, &q.Incarnation)
	return q, err == nil && q.String() == s
}
