// Package capability names the optional interfaces that Balsa's own packages find by type assertions. A wrapper that
// omits one silently disables its feature, so each implementation has a compile-time assertion.
package capability

import (
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
)

// ConcurrentSnapshotter is a state machine that can have several snapshots open at once. With any other, a slow upload
// to the archive blocks log compaction.
type ConcurrentSnapshotter interface {
	// ConcurrentSnapshots is a marker, and is never called.
	ConcurrentSnapshots()
}

// Revisioned is a state machine with revisions, by which a restore from the archive can select its target.
type Revisioned interface {
	Revision() (current, compacted int64)
}

// WriteClassifier is a state machine whose members propose commands of their own. With any other, a recovery that lacks
// an archived command has lost a write.
type WriteClassifier interface {
	// IsClientWrite reports whether an encoded command is a change that a client made. sameRevision means that it is
	// known not to have changed the revision. It is called concurrently with all other methods.
	IsClientWrite(command []byte, sameRevision bool) bool
}

// Checkpointer is a state machine whose state may be in immutable files, which it can send instead of a snapshot.
type Checkpointer interface {
	// Checkpoints returns nil if it has none.
	Checkpoints() checkpoint.Store
}

// Leveled is a state machine that records the command version in its own state, and not in the session table. The
// server's store does, as its feature level.
type Leveled interface {
	// FeatureLevels returns the highest level that the state machine supports, and the highest that it has applied.
	// Both are zero if it has no levels.
	FeatureLevels() (known, inUse uint32)
}

// LateApplier is a state machine whose Apply waits until Open has returned, so that Open must not wait for the replay.
// Package hashicorp implements it.
type LateApplier interface {
	// AppliesAfterOpen is a marker, and is never called.
	AppliesAfterOpen()
}

// Diagnoser is a state machine or a disk that can say why it has lost its state.
type Diagnoser interface {
	// Diagnosis names the file that is corrupt or missing, or is empty.
	Diagnosis() string
}

// GetHandler is a listener for peer streams whose port can also serve HTTP GET requests.
type GetHandler interface {
	// HandleGet sets the function that returns the response body for a path.
	HandleGet(get func(path string) []byte)
}

// TransferObserver is a trace.Meter that distinguishes leadership transfers from leader failures.
type TransferObserver interface {
	// ObserveTransfer is called when a transfer starts a term.
	ObserveTransfer(raft.Term)
}

// PeerStream is a connection from Node.Listener. Its peer has passed the handshake, but need not be a member.
type PeerStream interface{ PeerID() uint64 }
