package balsa

import (
	"context"
	"io"
	"iter"

	"github.com/balsa-raft/balsa/host"
)

// StateMachine applies committed commands of type C, and replies to each with an R. Every member runs its own instance.
// The instances stay equal because they receive the same commands in the same order, and must be deterministic: no
// clock, no randomness, no map iteration order, no memory addresses.
//
// Balsa calls the methods from one goroutine at a time. The application's goroutines may read the state after Node.Read
// has returned. The state machine must synchronise these reads with Apply.
//
// A state machine that keeps its state on disk also implements Durable. Package balsatest checks this contract.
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
	// when the member stops, or when the context of Open or Join ends. Return that error: the partial state is not
	// used, and the next start restores it again.
	Restore(r io.Reader) error
}

// Entry is a committed command, as Apply receives it.
type Entry[C, R any] struct {
	Index Index // its log index; indexes ascend, with gaps
	// Term is the term in which the entry was appended. It never decreases. Index and Term together identify an entry
	// within a cluster.
	Term Term
	// Command may be retained, but must not be modified. It may alias the log's bytes, which may still be sent to other
	// members: all of a []byte, and in other types whatever Codec.Decode did not copy.
	Command C

	// waiter is nil if another member proposed the entry.
	waiter *waiter[R]
	digest *Digest // receives SetDigest; may be nil
}

// Reply sets the command's result. Propose returns it on the member that proposed the command. Call it before Apply
// returns. Without a Reply the result is the zero R.
func (e Entry[C, R]) Reply(r R) {
	if e.waiter == nil {
		return
	}
	e.waiter.value, e.waiter.replied = r, true
	if e.waiter.reply != nil {
		e.waiter.reply(r)
	}
}

// Awaited reports whether the reply has a receiver. If not, as on other members and during log replay, the state
// machine may skip work that only the reply needs. It must make the same changes either way.
//
// ctx is the context that was passed to Node.Propose on this member, for its values. For all other entries it is
// context.Background. The command of a Session is awaited on every member, because each stores the reply. An entry
// stays awaited after ctx ends: its caller may still receive the reply.
func (e Entry[C, R]) Awaited() (ctx context.Context, ok bool) {
	if e.waiter == nil || e.waiter.ctx == nil {
		return context.Background(), e.waiter != nil
	}
	return e.waiter.ctx, true
}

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
func (e Entry[C, R]) SetDigest(d Digest) {
	if e.digest != nil {
		*e.digest = d
	}
}

// CaptureDigest returns a copy of the entry whose SetDigest stores to d instead. It is for tests, and for a state
// machine that wraps another one.
func (e Entry[C, R]) CaptureDigest(d *Digest) Entry[C, R] {
	e.digest = d
	return e
}

// NewEntry returns an entry for unit tests of a state machine: see package balsatest. Entry.Reply calls reply. If reply
// is nil, the entry is not awaited.
func NewEntry[C, R any](i Index, t Term, command C, reply func(R)) Entry[C, R] {
	e := Entry[C, R]{Index: i, Term: t, Command: command}
	if reply != nil {
		e.waiter = &waiter[R]{reply: reply}
	}
	return e
}
