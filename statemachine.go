package balsa

import (
	"context"
	"io"
	"iter"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node"
)

// StateMachine applies committed commands of type C, and replies to each with an R. Every member runs its own instance.
// The instances stay equal because they receive the same commands in the same order, and must be deterministic: no
// clock, no randomness, no map iteration order, no memory addresses.
//
// Balsa calls the methods from one goroutine at a time. The application's goroutines may read the state after Node.Read
// has returned. The state machine must synchronise these reads with Apply.
//
// A state machine that keeps its state on disk also implements OnDiskStateMachine. Package balsatest checks this
// contract. Open rejects a state machine that almost implements an optional interface: see CheckStateMachine.
type StateMachine[C, R any] interface {
	// Apply applies the entries of batch in order, and sets each result with Entry.Reply. An application-level failure
	// (a missing key, an insufficient balance) is a value of R too, the same on every member.
	//
	// An error is fatal: the member stops, and nothing after the batch is applied. Apply must return, because Close and
	// the proposers of the batch wait for it. It must not call the Node.
	//
	// When the member stops, the batch ends early, after at least one entry. Apply treats it like any other batch.
	Apply(batch iter.Seq[Entry[C, R]]) error
	// Snapshot captures the state between two batches, and returns a function that writes it. Balsa calls that function
	// exactly once, on another goroutine, concurrently with Apply. So it needs a point-in-time view: a copy, or a
	// copy-on-write structure. Apply must not wait for it, or this member would apply nothing until the state is
	// written. After an error from either, the log is kept, and the snapshot is retried later. When the member stops,
	// the writer fails.
	Snapshot() (write func(io.Writer) error, err error)
	// Restore replaces the whole state with a snapshot from this member or another. An error stops this member. r fails
	// when the member stops, or when the context of Open or StartGroup ends. Return that error: the partial state is
	// not used, and the next start restores it again.
	//
	// Restore must read r to its end, except for white space or a trailer of up to 64 bytes. Otherwise the member
	// stops. To skip state on purpose, call io.Copy(io.Discard, r).
	Restore(r io.Reader) error
}

// Entry is a committed command, as Apply receives it. It has these fields:
//
//   - Index, of type [Index], is its log index. Indexes ascend, with gaps.
//   - Term, of type [Term], is the term in which the entry was appended. It never decreases. Index and Term together
//     identify an entry within a cluster.
//   - Command, of type C, may be retained, but must not be modified. It may alias the log's bytes, which may still be
//     sent to other members: all of a []byte, and in other types whatever Codec.Decode did not copy.
type Entry[C, R any] node.Entry[C, R]

func (e Entry[C, R]) internal() node.Entry[C, R] { return node.Entry[C, R](e) }

// Reply sets the command's result. Propose returns it on the member that proposed the command. Call it before Apply
// returns. Without a Reply the result is the zero R.
func (e Entry[C, R]) Reply(r R) { e.internal().Reply(r) }

// Awaited reports whether the reply has a receiver. If not, as on other members and during log replay, the state
// machine may skip work that only the reply needs. It must make the same changes either way.
//
// ctx is the context that was passed to Node.Propose on this member, for its values. For all other entries it is
// context.Background. The command of a Session is awaited on every member, because each stores the reply. An entry
// stays awaited after ctx ends: its caller may still receive the reply.
func (e Entry[C, R]) Awaited() (ctx context.Context, ok bool) { return e.internal().Awaited() }

// Digest is a hash of what one entry has changed: see Entry.SetDigest. Sum is the hash. Version, from 1, identifies how
// it is computed.
//
// Definition:
//
//	type Digest struct {
//		Version uint32 // only digests of one version are compared; zero means no digest
//		Sum     uint64
//	}
type Digest = host.Digest

// SetDigest reports what the entry has changed, which enables divergence detection. It is optional. Members compare
// their digests every few seconds, and one that differs from a majority stops with ErrDiverged.
//
// Call it before Apply returns, for every entry that changes the state. The last call counts. The digest
// must depend only on the commands so far: not on batching, Awaited, restarts or snapshots. Use one Digest.Version for
// all entries, and raise it in a release that changes any digest. Members with different versions are not compared.
func (e Entry[C, R]) SetDigest(d Digest) { e.internal().SetDigest(d) }

// CaptureDigest returns a copy of the entry whose SetDigest stores to d instead. It is for tests, and for a state
// machine that wraps another one.
func (e Entry[C, R]) CaptureDigest(d *Digest) Entry[C, R] {
	return Entry[C, R](e.internal().CaptureDigest(d))
}

// NewEntry returns an entry for unit tests of a state machine: see package balsatest. Entry.Reply calls reply. If reply
// is nil, the entry is not awaited.
func NewEntry[C, R any](i Index, t Term, command C, reply func(R)) Entry[C, R] {
	return Entry[C, R](node.NewEntry(i, t, command, reply))
}

// VersionedStateMachine is implemented by a state machine whose commands have changed since its first release, with new
// kinds or new fields that matter. It makes rolling upgrades safe. Open detects it by its methods.
//
// Old binaries cannot apply such commands, so none enters the log until every member supports its version. Until then
// Propose rejects it with ErrUnsupportedVersion, and names the members to upgrade. Commands of version 1 always pass.
// There is nothing to call or enable.
//
// Once the log has a command of a new version, a member with an old binary stops before that command, and Node.Err or
// the error of Open names the version that it needs. It never applies or skips a command that it does not support, and
// as a learner it is not promoted. Before that first command, any member can be rolled back.
//
// A state machine that does not implement VersionedStateMachine supports version 1.
type VersionedStateMachine[C any] interface {
	// CommandVersion returns the newest command version that this binary supports. It is a constant: increment it
	// whenever commands change.
	CommandVersion() int
	// VersionOf returns the version that introduced a command: 1 for the original ones. It must depend only on the
	// command, and is called concurrently.
	VersionOf(command C) int
}

// ErrUnsupportedVersion is wrapped, with ErrNotCommitted, if not every member has confirmed that it supports the
// command's version. See VersionedStateMachine.
var ErrUnsupportedVersion = node.ErrUnsupportedVersion

// LateApplier is implemented by a state machine whose Apply waits for something that the program does after Open or
// StartGroup. Those calls then return without waiting for the replay of the log. Open detects it by its method.
type LateApplier interface {
	// AppliesAfterOpen is a marker, and is never called.
	AppliesAfterOpen()
}
