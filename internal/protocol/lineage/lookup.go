package lineage

import "github.com/balsa-raft/balsa/raft"

// Lookup is a member, according to a peer's configuration. In package peerquery it would make the simulator link TLS,
// and the playground's binary a sixth larger.
type Lookup struct {
	Cluster     uint64
	Member      raft.NodeID // zero if there is none
	Incarnation uint64      // zero if it is not recorded
	Version     raft.Index  // the index of the configuration; zero for the initial one
}
