package host

import (
	"io"

	"github.com/balsa-raft/balsa/raft"
)

// Machine is a group's state machine, as the Applier sees it. One goroutine at a time calls its methods. Only the
// function that Snapshot returns, and Sync of a Durable machine, run beside them.
type Machine interface {
	// Apply executes entries in order. The slice is used again after it returns. The commands' bytes may be kept,
	// but nobody ever changes them. An error stops the group. Once the group has stopped, Apply may give up the rest
	// of its batch and return Group.Err. That is no failure, and no entry of the batch counts as applied.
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
	// Answer is set by Apply for a command of a session, on every member alike, if the command is answered at all.
	// It is nil for other commands.
	Answer *Answer
}
