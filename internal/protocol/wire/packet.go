package wire

import "github.com/balsa-raft/balsa/raft"

// Packet is the unit that hosts exchange: a message and its group.
type Packet struct {
	Group   raft.GroupID
	Message raft.Message
}
