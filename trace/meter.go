package trace

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Part is a stage of a member's work whose latency is measured.
type Part uint8

// A write waits for Gathering, Agreeing and Executing, in that order.
const (
	// Gathering: the time from a command's submission until it was appended to the log or forwarded to the leader. It
	// waits for batching, a busy disk, or a leader. Only the first command of a batch is measured.
	Gathering Part = iota + 1
	// Agreeing: the time that entries waited on the leader until a quorum had them on disk.
	Agreeing
	// Executing: the time that committed entries waited for the state machine, plus the time to apply them.
	Executing

	// Storing: the time to make entries durable on the leader, including the wait for earlier writes.
	Storing
	// Acknowledging: the time that the leader waited until Peer had entries on disk. If it is high while Peer's Ping is
	// not, Peer's disk is slow or its CPUs are busy.
	Acknowledging
	// Ping: the round-trip time of a ping to Peer, which is queued behind other messages. All members ping each other.
	Ping

	// Writing: the time to write a batch to the WAL, without the fsync.
	Writing
	// Syncing: the time of the fsync after Writing.
	Syncing
	// Saving: Writing plus Syncing.
	Saving
	// Stalling: the time for which this member, as leader, made no progress although heartbeats were due. Its CPUs were
	// busy, or the host was paused.
	Stalling

	// Snapshotting: the time to write a snapshot of the state machine, including pauses that yield to other work.
	Snapshotting
	// Sending: the time to send a complete snapshot to Peer.
	Sending
	// SendingFailed: a snapshot transfer to Peer ended before it was complete.
	SendingFailed
	// Receiving: the time to receive a complete snapshot from Peer.
	Receiving
	// ReceivingFailed: this member failed to store a snapshot that Peer was sending.
	ReceivingFailed

	// Parts is one more than the last valid Part.
	Parts
)

func (p Part) String() string {
	if p == 0 || p >= Parts {
		return "none"
	}
	return [...]string{"", "gathering", "agreeing", "executing", "storing", "acknowledging", "ping",
		"writing", "syncing", "saving", "stalling",
		"snapshotting", "sending", "sending failed", "receiving", "receiving failed"}[p]
}

// Meter receives the latencies of a member's work.
//
// The measurements are samples: a batch counts once, and while Agreeing, Storing or Acknowledging is being measured,
// later entries are not. A Meter therefore costs almost nothing, and shows latency, not throughput. A single caller
// that writes sequentially has every write measured.
//
// Took is called concurrently, by the components that do the work. It must not block or call the member.
type Meter interface {
	// Took reports the duration of part. peer is zero unless the part involves a peer.
	Took(part Part, peer raft.NodeID, took time.Duration)
}
