// Package control decides what may overtake a backlog of entries on the way to a peer (docs/adr/0034). The transport
// and the simulator share it.
package control

import "github.com/balsa-raft/balsa/raft"

// Copy returns the urgent part of m, or nil if it has none. m itself is still sent in order, so to Raft the copy is an
// early duplicate.
//
// Rejections and the responses of streams have no copy. Out of order they would look like a loss, and cause a
// retransmission.
func Copy(m raft.Message) raft.Message {
	switch v := m.(type) {
	case raft.AppendEntries:
		if v.Sleep { // the follower has the whole log, and a copy without the flag would wake it
			return m
		}
		// Every log matches at index 0, so the follower accepts this ahead of the entries.
		return raft.AppendEntries{Term: v.Term, LeaderID: v.LeaderID, LeaderCommit: v.LeaderCommit, ReadSeq: v.ReadSeq}
	case raft.AppendEntriesReply:
		if v.Success {
			return m
		}
	case raft.RequestVote, raft.RequestVoteReply, raft.TimeoutNow, raft.ReadIndex, raft.ReadIndexReply, raft.Awake,
		raft.Beat:
		return m
	}
	return nil
}
