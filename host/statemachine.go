package host

import (
	"io"

	"github.com/balsa-raft/balsa/raft"
)

// Machine is a group's state machine, as the Applier sees it. One goroutine at a time calls its methods. Only the
// function that Snapshot returns, and Durable's Sync, run concurrently with them.
type Machine interface {
	// Apply applies entries in order. The slice is reused after it returns. The commands' bytes may be retained, and
	// are immutable. An error stops the group. Once the group has stopped, Apply may abandon its batch and return
	// Group.Err. That is not a failure, and no entry of the batch counts as applied.
	Apply(batch []Entry) error
	// Snapshot pins the state as it is between two batches. The function that it returns writes that state while
	// Apply goes on; it is called exactly once. An error means that there is no snapshot this time: the log is
	// kept, and it is tried again later.
	Snapshot() (write func(io.Writer) error, err error)
	// Restore replaces the state by what a snapshot holds. An error stops the group. r fails once the group has
	// stopped, as does the writer of a snapshot.
	Restore(r io.Reader) error
}

// Entry is a committed command.
type Entry struct {
	Index    raft.Index
	Term     raft.Term
	Command  []byte
	Proposal *Proposal // whose caller waits here for the result; nil for others' commands
	// Answer receives the response to a session's command, if it has one. Apply sets it alike on every member. It is
	// nil for other commands.
	Answer *Answer
	// Digest may be set by Apply. Members compare digests to detect divergence.
	Digest Digest
}
