package host

import (
	"errors"
	"io"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/restoremethod"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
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
	// Features is called once, before the other methods. A type that embeds a Machine and overrides one of its
	// features needs its own Features, or the host calls the embedded one.
	Features() Features
}

// Features are the optional parts of a Machine. Each may be nil.
type Features struct {
	Durable Durable
	// Results requires Durable.
	Results ResultStore
	// KeepsAlone reports whether metadata-only ("small") snapshots suffice from now on, and estimates the size of a
	// full one. It requires Durable, and is called before each compaction. A small snapshot holds the host's own state,
	// and the applied index that the state machine had synced. A member that needs a full snapshot gets one that is
	// taken for it: see package sender.
	//
	// The price is the second copy of the state. If the disk loses what was synced, the state comes from another
	// member: see applier_lost_state.go.
	KeepsAlone func() (stateBytes int64, yes bool)
	// Checkpoints has the state in immutable files, which are sent instead of a full snapshot. It requires Durable.
	Checkpoints checkpoint.Store
	// Diagnosis names the file that is corrupt or missing if the state is lost, or returns "".
	Diagnosis func() string

	// RestoreAt is called instead of Restore, for a state machine whose snapshots do not contain their index.
	RestoreAt func(r io.Reader, i raft.Index, t raft.Term) error
	// JoinErr returns an error once Join must stop the group's recovery.
	JoinErr func() error
	// ObserveLog is called when the group is joined, and may return nil. A read at the given level returns the read
	// index without waiting until it is applied.
	ObserveLog func(readIndex Level) LogObserver

	// CommandVersion returns the newest command version that the state machine supports. Without it that is 1.
	CommandVersion func() uint32
	// FeatureLevels is for a state machine that records the command version in its own state, and not in the session
	// table, as the server's store does. It returns the highest level that the state machine supports, and the highest
	// that it has applied. Both are zero if it has no levels.
	FeatureLevels func() (known, inUse uint32)

	// Timeline is set if the group is archived. It requires SnapshotForArchive.
	Timeline archive.Recorder
	// SnapshotForArchive is Snapshot for a state that is not written to the local disk. concurrent reports whether
	// other snapshots can be taken before write returns.
	SnapshotForArchive func() (write func(io.Writer) error, concurrent bool, err error)
}

// Entry is a committed command.
type Entry struct {
	Index    raft.Index
	Term     raft.Term
	Command  []byte
	Proposal *Proposal // the local proposal that waits for the result, or nil
	// Response receives the response to a session's command, if it has one. Apply must set it identically on every
	// member. It is nil for other commands.
	Response *Response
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

// stateMachine is a Machine with its features.
type stateMachine struct {
	machine  Machine
	features Features
}

func newStateMachine(m Machine) stateMachine { return stateMachine{m, m.Features()} }

// restoreAt restores the state machine from its state at index i and term t.
func (m *stateMachine) restoreAt(r io.Reader, i raft.Index, t raft.Term) error {
	if m.features.RestoreAt != nil {
		return m.features.RestoreAt(r, i, t)
	}
	return m.machine.Restore(r)
}

// restoreWhole is restoreAt for a full snapshot, which the state machine must read to its end.
func (m *stateMachine) restoreWhole(r io.Reader, i raft.Index, t raft.Term) error {
	return restoremethod.RequireRead(r, func(r io.Reader) error { return m.restoreAt(r, i, t) })
}

// ErrStateLost is wrapped by errors about a state machine that has lost state which it had synced.
var ErrStateLost = directory.ErrStateLost

// ErrExternalState is wrapped by the error of LoadDataDir if neither the data directory nor the given state machine has
// the state.
var ErrExternalState = errors.New("the state is not in the data directory: the state machine keeps it in files of " +
	"its own")
