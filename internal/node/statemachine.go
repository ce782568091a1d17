package node

import (
	"fmt"
	"io"
	"iter"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node/codec"
)

// StateMachine is a state machine with its optional features. NewStateMachine returns one that has none. Package balsa
// sets those that it finds among the methods of an application's state machine, and the server states its own.
type StateMachine[C, R any] struct {
	user snapshotter
	// bind returns a function that passes the current batch of a machine to the user's Apply.
	bind func(*machine[C, R]) (apply func() error)

	Commands codec.Codec[C]
	Results  codec.Codec[R]

	// Features are passed on to the host. The node sets JoinErr, CommandVersion, Timeline and SnapshotForArchive.
	Features host.Features

	Versioned        Versioned[C] // may be nil
	AppliesAfterOpen bool         // see balsa.LateApplier

	// Revision lets a restore from the archive select its target by revision. It may be nil.
	Revision func() int64
	// IsClientWrite reports whether an encoded command is a change that a client made. sameRevision means that it is
	// known not to have changed the revision. It is called concurrently with all other methods. If it is nil, a
	// recovery that lacks any archived command has lost a write.
	IsClientWrite func(command []byte, sameRevision bool) bool
	// ConcurrentSnapshots means that several snapshots can be open at once. Otherwise a slow upload to the archive
	// blocks log compaction.
	ConcurrentSnapshots bool
}

type snapshotter interface {
	Snapshot() (write func(io.Writer) error, err error)
	Restore(io.Reader) error
}

type Versioned[C any] interface {
	CommandVersion() int
	VersionOf(command C) int
}

// required is balsa.StateMachine, with entries of type E.
type required[E any] interface {
	Apply(iter.Seq[E]) error
	snapshotter
}

// NewStateMachine returns user with the default codecs. E is Entry or balsa.Entry.
func NewStateMachine[C, R any, E ~entryFields[C, R]](user required[E]) StateMachine[C, R] {
	bind := func(m *machine[C, R]) func() error {
		batch := func(yield func(E) bool) { iterate(m, yield) } // created once, so that Apply does not allocate
		return func() error { return user.Apply(batch) }
	}
	return StateMachine[C, R]{
		user: user, bind: bind, Commands: codec.For[C](), Results: codec.ForResults(codec.For[R]()),
	}
}

// name returns Backup.Machine.
func (m StateMachine[C, R]) name() string { return fmt.Sprintf("%T", m.user) }
