package balsa

import (
	"context"
	"io"
	"iter"
)

// StateMachine executes the commands, of type C, that the cluster has committed, and answers each with an R. Every
// member runs its own machine. The machines stay equal because all are given the same commands in the same order,
// and take no other input: no clock, no randomness, no map order, no memory address.
//
// Balsa calls the methods from one goroutine at a time. The program's own goroutines may read the machine after
// Node.Read has returned. The machine itself must synchronise these reads with Apply.
//
// A machine that keeps its state on disk is also a Durable. Package balsatest tests machines against this
// contract.
type StateMachine[C, R any] interface {
	// Apply executes the entries of batch in order, and gives each its result with Entry.Reply. If a command is
	// refused (a key is missing, a balance is too low), that is a value of R too, the same on every member.
	//
	// An error means that this member cannot go on: the member stops, and nothing after the batch is applied.
	// Apply must return: Close waits for it, and so do the callers whose commands are in the batch. It must not
	// call the Node.
	//
	// When the member stops, the batch ends early, after one entry at least. Apply treats it like any other batch.
	Apply(batch iter.Seq[Entry[C, R]]) error
	// Snapshot pins the state as it is between two batches, and returns a function that writes that state. Balsa
	// calls the function exactly once, from another goroutine, while Apply goes on. So the function must work on
	// what Snapshot has pinned: a copy, or a structure whose old versions stay readable. Apply must not wait for it,
	// or this member would execute nothing until the state is written. After an error of Snapshot or of the
	// function, the log is kept, and a snapshot is tried again later. When the member stops, the writer fails.
	Snapshot() (write func(io.Writer) error, err error)
	// Restore replaces the whole state by one that Snapshot's function has written, here or on another member. An
	// error stops this member. r fails when the member stops, or when the context of Open or Join ends. Return that
	// error: the state is not used then, and the next start restores it again.
	Restore(r io.Reader) error
}

// Entry is a committed command, as Apply gets it.
type Entry[C, R any] struct {
	Index Index // its place in the log; it rises from entry to entry, with gaps
	// Term is the term in which the entry came into the log. It never falls. Index and Term name the entry: no two
	// entries of a cluster have both in common.
	Term Term
	// Command may be kept for ever, but must not be changed. It may hold bytes of the log itself, which other
	// members may yet be sent: all of a []byte, and in other types whatever Codec.Decode has left of them.
	Command C

	// waiter is nil if another member proposed the entry.
	waiter *waiter[R]
}

// Reply answers the command. On the member that proposed it the caller of Propose gets the value; on all others it
// goes nowhere. Call it before Apply returns. A command without a Reply is answered with the zero R.
func (e Entry[C, R]) Reply(r R) {
	if e.waiter == nil {
		return
	}
	e.waiter.value, e.waiter.replied = r, true
	if e.waiter.reply != nil {
		e.waiter.reply(r)
	}
}

// Awaited reports whether anybody receives the reply. If not, as on other members and when the log is replayed, the
// state machine may skip work that only the reply needs. It must make the same changes either way.
//
// ctx is what the caller of Node.Propose on this member has passed, for its values. For all other entries it is
// context.Background. The command of a Session is awaited on every member, because each keeps the reply. An entry
// stays awaited when ctx ends: its caller may still receive the reply.
func (e Entry[C, R]) Awaited() (ctx context.Context, ok bool) {
	if e.waiter == nil || e.waiter.ctx == nil {
		return context.Background(), e.waiter != nil
	}
	return e.waiter.ctx, true
}

// NewEntry returns an entry as Apply gets it, for tests of a state machine by itself: see package balsatest.
// Entry.Reply calls reply. If that is nil, the entry is not awaited.
func NewEntry[C, R any](i Index, t Term, command C, reply func(R)) Entry[C, R] {
	e := Entry[C, R]{Index: i, Term: t, Command: command}
	if reply != nil {
		e.waiter = &waiter[R]{reply: reply}
	}
	return e
}
