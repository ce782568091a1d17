package archive

import (
	"context"
	"errors"
	"io"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// Source is the member whose log is archived.
type Source interface {
	// Leads returns the term in which this member is the leader, or zero.
	Leads() raft.Term
	// Term returns the term of the leader that this member knows, or zero.
	Term() raft.Term
	// Addresses returns the members' peer addresses.
	Addresses() []string
	// Incarnations returns the IDs of the members' data directories.
	Incarnations() []uint64
	// Barrier waits until this member has applied everything that was committed before the call.
	Barrier(ctx context.Context) error
	// Entries reads at least one applied entry, or fails with ErrCompacted.
	Entries(from, to raft.Index, bytesMax uint64) ([]raft.Entry, error)
	// Fingerprints returns some committed entries, with group zero. They outlast compactions and restarts.
	Fingerprints() []lineage.Fingerprint
	// Command returns the command that an entry has for the state machine, if any.
	Command(e raft.Entry) (command []byte, ok bool)
	// Pin captures the current state.
	Pin(ctx context.Context) (Pinned, error)
}

// ErrCompacted reports that a Source no longer has an entry.
var ErrCompacted = errors.New("the entries were compacted")

// ErrSourceStopped reports that a Source will never read entries again. A shutdown must not wait for that.
var ErrSourceStopped = errors.New("cannot read the log")

// Pinned is the sessions and the state after an entry.
type Pinned struct {
	Point
	Configuration []byte
	Write         func(io.Writer) error // must be called exactly once
}
