package record

import "github.com/balsa-raft/balsa/raft"

// SendLine returns the trace line for a sent message, for traces of members that are not simulated.
func SendLine(from, to raft.NodeID, id uint64, m raft.Message) TraceLine {
	return TraceLine{Kind: TraceSend, Node: from, To: to, ID: id, What: messageName(m), Text: describeMessage(m)}
}
