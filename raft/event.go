package raft

import "fmt"

// EventKind is the type of an Event.
type EventKind uint8

const (
	// EventFollower: the server became a follower in Term. Node is the leader, zero while none is known.
	EventFollower EventKind = iota + 1
	// EventPreCandidate: the election timeout elapsed, and the server started a pre-vote for Term.
	EventPreCandidate
	// EventCandidate: the server started an election for Term.
	EventCandidate
	// EventLeader: the server was elected leader of Term.
	EventLeader
	// EventVoted: the server granted Node its vote in Term.
	EventVoted
	// EventVoteRefused: the server denied Node its vote, or its pre-vote, for Term.
	EventVoteRefused
	// EventQuorumLost: the leader of Term stepped down because a majority has been silent for an election timeout.
	EventQuorumLost
	// EventTruncated: entries from Index on were replaced by those of the leader of Term.
	EventTruncated
	// EventProbing: the leader probes for the point where Node's log matches its own; Index is Node's nextIndex.
	EventProbing
	// EventTransfer: the leader starts to transfer leadership to Node.
	EventTransfer
	// EventTransferEnded: the transfer to Node was aborted, and the leader stays in place.
	EventTransferEnded
	// EventSnapshotNeeded: Node needs entries that the leader has compacted.
	EventSnapshotNeeded
	// EventInstalled: the snapshot at Index replaced the log.
	EventInstalled
	// EventConfiguration: the configuration at Index took effect, by an append or after a truncation.
	EventConfiguration
	// EventStalled: one save has been in progress for an election timeout. Entries up to Index are durable.
	EventStalled
	// EventStallEnded: the disk has recovered. Entries up to Index are durable.
	EventStallEnded
	// EventReplicating: the leader has found where Node's log matches its own; Index is the next entry to send.
	EventReplicating
	// EventAsleep: the server has quiesced. Node is the leader, and Index the last log index.
	EventAsleep
	// EventAwake: the server is no longer quiesced. Node is the leader.
	EventAwake
	// EventLostLog: Node has lost entries up to Index that it had acknowledged to this leader. They are resent.
	EventLostLog
)

// Event is a notable state change in the core, for logs and metrics. A host may ignore events.
type Event struct {
	Kind  EventKind
	Term  Term
	Node  NodeID
	Index Index
}

// String formats the event for transcripts, which write members as n2.
func (e Event) String() string { return e.text(fmt.Sprintf("n%d", e.Node)) }

// Text formats the event for logs, which write members with NodeID.Hex.
func (e Event) Text() string { return e.text(e.Node.Hex()) }

func (e Event) text(node string) string {
	switch e.Kind {
	case EventFollower:
		if e.Node == 0 {
			return fmt.Sprintf("follower in term %d, no leader", e.Term)
		}
		return fmt.Sprintf("follower in term %d of leader %s", e.Term, node)
	case EventPreCandidate:
		return fmt.Sprintf("asks for pre-votes for term %d", e.Term)
	case EventCandidate:
		return fmt.Sprintf("candidate in term %d", e.Term)
	case EventLeader:
		return fmt.Sprintf("leader of term %d", e.Term)
	case EventVoted:
		return fmt.Sprintf("votes for %s in term %d", node, e.Term)
	case EventVoteRefused:
		return fmt.Sprintf("rejects the vote request of %s in term %d", node, e.Term)
	case EventQuorumLost:
		return fmt.Sprintf("steps down in term %d: no quorum", e.Term)
	case EventTruncated:
		return fmt.Sprintf("entries from %d on superseded in term %d", e.Index, e.Term)
	case EventProbing:
		return fmt.Sprintf("probes %s at %d", node, e.Index)
	case EventTransfer:
		return fmt.Sprintf("transfers leadership to %s", node)
	case EventTransferEnded:
		return fmt.Sprintf("aborts the leadership transfer to %s: timed out", node)
	case EventSnapshotNeeded:
		return fmt.Sprintf("%s needs a snapshot: it lacks entry %d", node, e.Index)
	case EventInstalled:
		return fmt.Sprintf("installed the snapshot at %d", e.Index)
	case EventConfiguration:
		return fmt.Sprintf("the configuration at %d is in effect", e.Index)
	case EventStalled:
		return fmt.Sprintf("is stalled on its disk; entries up to %d are durable", e.Index)
	case EventStallEnded:
		return fmt.Sprintf("is no longer stalled on its disk; entries up to %d are durable", e.Index)
	case EventReplicating:
		return fmt.Sprintf("replicates to %s from %d", node, e.Index)
	case EventAsleep:
		return fmt.Sprintf("quiesces after entry %d, leader %s", e.Index, node)
	case EventAwake:
		return fmt.Sprintf("is no longer quiescent, leader %s", node)
	case EventLostLog:
		return fmt.Sprintf("%s has lost its log, which it had up to %d", node, e.Index)
	}
	return fmt.Sprintf("Event(%d)", e.Kind)
}
