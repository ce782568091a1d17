package host

import (
	"errors"
	"io"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/restoremethod"
	"github.com/balsa-raft/balsa/raft"
)

// Machine is a group's state machine, as the Applier sees it. One goroutine at a time calls its methods. Only the
// function that Snapshot returns, and Durable's Sync, run concurrently with them.
type Machine interface {
	// Apply applies entries in order. The slice is reused after it returns. The commands' bytes may be retained, and
	// are immutable. An error stops the group. Once the group has stopped, Apply may abandon its batch and return
	// Group.Err. That is not a failure, and no entry of the batch counts as applied.
	Apply(batch []Entry) error
	// Snapshot pins the current state, between two batches. The returned function writes that state concurrently with
	// Apply, and is called exactly once. After an error the log is kept, and the snapshot is retried later.
	Snapshot() (write func(io.Writer) error, err error)
	// Restore replaces the state with a snapshot's. An error stops the group. r fails once the group has stopped, as
	// does the writer of a snapshot. It is an error to leave more of r unread than a short trailer.
	Restore(r io.Reader) error
}

// Entry is a committed command.
type Entry struct {
	Index    raft.Index
	Term     raft.Term
	Command  []byte
	Proposal *Proposal // the local proposal that waits for the result, or nil
	// Answer receives the response to a session's command, if it has one. Apply must set it identically on every
	// member. It is nil for other commands.
	Answer *Answer
	// Digest may be set by Apply. Members compare digests to detect divergence.
	Digest Digest
}

// Durable is an on-disk state machine. At startup it resumes from its own state, and does not receive the entries that
// it has already applied.
//
// The host has replicated state of its own, such as the session table. At a start that comes from the newest snapshot,
// and from the entries up to the state machine's applied index, which are processed without passing them to it. So the
// log is compacted only up to a snapshot, as for any other state machine.
type Durable interface {
	// Applied returns the index and term of the last entry that the state on disk reflects, or zeros if there is none.
	// Join calls it first.
	Applied() (raft.Index, raft.Term, error)
	// Sync makes the effects of all earlier calls of Apply and Restore durable. The snapshotter calls it concurrently
	// with them. An error stops the group.
	Sync() error
}

// RestorerAt is a state machine whose snapshots do not contain their index. RestoreAt is called instead of Restore.
type RestorerAt interface {
	RestoreAt(r io.Reader, i raft.Index, t raft.Term) error
}

// restoreMachine restores a state machine from its state at index i and term t.
func restoreMachine(m Machine, r io.Reader, i raft.Index, t raft.Term) error {
	if at, ok := m.(RestorerAt); ok {
		return at.RestoreAt(r, i, t)
	}
	return m.Restore(r)
}

// restoreWhole is restoreMachine for a full snapshot, which the state machine must read to its end.
func restoreWhole(m Machine, r io.Reader, i raft.Index, t raft.Term) error {
	return restoremethod.RequireRead(r, func(r io.Reader) error { return restoreMachine(m, r, i, t) })
}

// SoleKeeper is a Durable state machine that needs no full snapshots. While it says so, the log is compacted with
// metadata-only ("small") snapshots: they hold the host's own state, and the applied index that the state machine had
// synced. A member that needs a full snapshot gets one that is taken for it: see package sender.
//
// The price is the second copy of the state. If the disk loses what was synced, the state comes from another member:
// see applier_lost_state.go.
type SoleKeeper interface {
	Durable
	// KeepsAlone reports whether metadata-only snapshots suffice from now on, and estimates the size of a full one. The
	// applier calls it before each compaction.
	KeepsAlone() (stateBytes int64, yes bool)
}

// ErrStateLost is wrapped by errors about a SoleKeeper that has lost state which it had synced.
var ErrStateLost = directory.ErrStateLost

// ErrStateElsewhere is wrapped by the error of LoadFolder if neither the data directory nor the given state machine has
// the state.
var ErrStateElsewhere = errors.New("the state is not in the data directory: the state machine keeps it in files of " +
	"its own")
