package trace

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Step is a point on the write path. ARCHITECTURE.md describes that path.
type Step uint8

// The steps inside a member. A step without indexes refers to the entries of the member's next step that has them.
const (
	// Taken: the shard has dequeued its input. No indexes.
	Taken Step = iota + 1
	// Stepped: the Raft core has processed the input. No indexes.
	Stepped
	// HandedOut: entries First to Last are about to be passed to the WAL writer and the peer connections.
	HandedOut
	// Begun: the WAL writer starts to write First to Last.
	Begun
	// Written: the entries are in the WAL file, but not yet synced. No indexes.
	Written
	// Synced: First to Last are durable on this member.
	Synced
	// Matched: this member's Raft core knows that all entries up to Last are durable here.
	Matched
	// Sent: the connection to Peer starts to write First to Last.
	Sent
	// Received: First to Last have arrived from Peer.
	Received
	// Acknowledged: the connection to Peer starts to write the acknowledgement of all entries up to Last.
	Acknowledged
	// Heard: Peer's acknowledgement of all entries up to Last has arrived.
	Heard
	// Committed: the Raft core knows that First to Last are committed.
	Committed
	// Applying: the state machine is about to apply First to Last.
	Applying
	// Applied: the state machine has applied them.
	Applied

	stepCount
)

func (s Step) String() string {
	if s == 0 || s >= stepCount {
		return "none"
	}
	return [...]string{"", "taken", "stepped", "handed out", "begun", "written", "synced", "matched",
		"sent", "received", "acknowledged", "heard", "committed", "applying", "applied"}[s]
}

// Hop records that entries have reached a step.
type Hop struct {
	At         time.Duration // since an epoch that all members share; set by the Tracer
	Step       Step
	Group      raft.GroupID
	Node, Peer raft.NodeID
	// First and Last are both zero for steps without indexes. Only First is zero for steps that cover all entries up to
	// Last.
	First, Last raft.Index
}

// Tracer receives each hop of a member, synchronously, from the component that makes it. It must not block or call the
// member.
type Tracer interface {
	Hop(h Hop)
}
