package hashicorp

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

// ID returns the Balsa ID of the server. The ServerID itself is the member's name.
//
// The result is stored in data directories, so the hash must never change.
func ID(server raft.ServerID) balsa.NodeID {
	sum := sha256.Sum256([]byte(server))
	return balsa.NodeID(max(binary.BigEndian.Uint64(sum[:])>>1, 1))
}
