package balsa

import (
	"context"
	"io"
	"iter"

	"github.com/balsa-raft/balsa/internal/host"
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

	machine *machine[C, R] // set only for the command of a session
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

// OnDiskStateMachine is implemented by a StateMachine that keeps its state on disk. Open detects it by its methods. At
// startup such a state machine is not restored from a snapshot: it resumes from its own state, with the commands after
// it.
//
// That state has an applied index: the Index and Term of the last entry that it reflects. The rules are:
//
//   - State and applied index change atomically, in one transaction or batch. Apply need not fsync: a crash may roll
//     back the newest entries, which are then applied again. But a state with the wrong applied index would repeat or
//     skip commands. So disable a database's own fsync only if a crash then loses no more than its newest transactions.
//     bbolt's file can become corrupt.
//   - The applied index is part of the state, and so of snapshots: after Restore it is the index of the snapshot.
//   - An interrupted Restore leaves the old state, the new state, or anything with applied index zero. In the last case
//     Restore is called again.
//   - The state machine's files are in a directory of their own. Copy, restore or delete them only together with
//     Config.Dir. Open rejects a state that is ahead of the log, or from another history. A state that is empty, or
//     older than the newest snapshot, is restored from that snapshot.
//
// Apply receives only entries after the applied index, in ascending order. It should reject all others: if a wrapper
// hides the methods of OnDiskStateMachine and CheckStateMachine cannot see that, Balsa replays entries that the state
// already has.
//
// An OnDiskStateMachine still takes snapshots. Members that lag far behind need them, and the log is compacted only
// up to a snapshot.
type OnDiskStateMachine interface {
	// Applied returns the applied index and term of the state on disk, or zeros if there is no state yet. Open calls it
	// before all other methods.
	Applied() (Index, Term, error)
	// Sync makes durable what Apply and Restore had done when it was called. Balsa calls it after a Restore, and before
	// it compacts the log. It runs on its own goroutine, concurrently with Apply, Restore and Snapshot. An error stops
	// this member, because the state of a disk is unknown after a failed fsync. Node.Close does not call Sync: what was
	// not synced is replayed at the next start.
	Sync() error
}

// RestorerAt is implemented by a state machine that needs its applied index, as an OnDiskStateMachine does, and whose
// snapshots do not contain it. Balsa calls RestoreAt instead of Restore, with the index and term of the new state.
//
// An in-memory state machine must declare RestoreAt on its own type, or have both methods from the same embedded type,
// which is not an interface. Otherwise Open fails, because either method may be the wrong one. Declare RestoreAt then,
// and call the intended method there.
//
// As with Restore, the member stops if RestoreAt returns an error, or leaves state unread.
type RestorerAt interface {
	RestoreAt(r io.Reader, i Index, t Term) error
}

// OnDemandSnapshotter is an OnDiskStateMachine that needs no full snapshots for log compaction: its own files are the
// only copy of the state on this member. Open detects it by its methods.
//
// Other state machines write their whole state to a snapshot before the log is compacted, which for a large state is
// slow and doubles the disk usage. While KeepsAlone reports yes, a compaction costs only a Sync and a small file. A
// full snapshot is taken only when another member needs one, and is deleted once that member has it.
//
// The price is the second copy:
//
//   - If the state machine's files are lost, or hold less than it had synced, this member applies nothing until another
//     member has sent it a full snapshot. Status.Lag reports that. A single-member cluster then has only its backups,
//     and Open fails with ErrStateLost.
//   - The applied index must be exact: that of the last entry passed to Apply, even if its command changed nothing.
//   - Reading the state offline, or copying it, takes the state machine's files as well as the data directory.
//   - Releases of Balsa without OnDemandSnapshotter can no longer open the data directory.
type OnDemandSnapshotter interface {
	OnDiskStateMachine
	// KeepsAlone reports whether the log may be compacted without a full snapshot. Balsa calls it before each
	// compaction, from the goroutine that calls Apply, so the result may change at run time.
	//
	// stateBytes estimates the size of a full snapshot. While the log is smaller than that, the leader retains the
	// entries that a lagging member needs, because they are cheaper to send than a snapshot.
	KeepsAlone() (stateBytes int64, yes bool)
}
