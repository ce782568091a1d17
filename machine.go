package balsa

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/encoding/codec"
)

// machine gives the host's entries to the user's StateMachine, as typed commands.
type machine[C, R any] struct {
	user      StateMachine[C, R]
	codec     Codec[C]
	results   Codec[R]
	answers   []answer[R]  // scratch: of the batch that is being applied
	versioned Versioned[C] // user, if it is one

	call     applyCall
	iterator iter.Seq[Entry[C, R]] // entries; held here so that apply allocates nothing

	mayWrite func(int64) error // Config.MaySnapshot
	node     *Node[C, R]       // for AskVersion
	timeline *archive.Timeline // nil without an Archive

	joinErr  func() error               // of the context of Open or Join
	group    atomic.Pointer[host.Group] // nil until Open or Join has it, and in LoadFolder
	batchMax int                        // how many commands the next call of user.Apply gets, if more than batchMin

	strict      bool   // types that lose data are rejected: see checkTypes
	resultsLose string // what results lose if they are stored

	logger   *slog.Logger
	unstored atomic.Pointer[error] // the error of the latest result that could not be stored
}

// newMachine returns the host's adapter for the user's state machine. It fails if that has the methods of an optional
// interface for other types than its own: they would never be called.
func newMachine[C, R any](user StateMachine[C, R]) (*machine[C, R], error) {
	m := &machine[C, R]{user: user, logger: slog.New(slog.DiscardHandler)}
	m.codec, m.results = CodecsFor(user)
	m.versioned, _ = user.(Versioned[C])
	if user == nil {
		return m, nil
	}
	t := reflect.TypeOf(user)
	_, hasVersion := t.MethodByName("CommandVersion")
	_, hasVersionOf := t.MethodByName("VersionOf")
	if hasVersion && hasVersionOf && m.versioned == nil {
		return nil, fmt.Errorf("balsa: %v does not implement Versioned[%v]: its methods have other types",
			t, reflect.TypeFor[C]())
	}
	codecs, hasCodecs := t.MethodByName("Codecs")
	if _, ok := user.(Coded[C, R]); hasCodecs && !ok && codecs.Type.NumOut() == 2 {
		return nil, fmt.Errorf("balsa: %v does not implement Coded[%v, %v]: its method Codecs has another type",
			t, reflect.TypeFor[C](), reflect.TypeFor[R]())
	}
	return m, nil
}

// answer is a command of a session, and the waiter that receives the state machine's reply.
type answer[R any] struct {
	of     *host.Answer
	waiter *waiter[R]
}

// waiter is a caller of Propose on this member.
type waiter[R any] struct {
	host.Proposal
	value   R
	replied bool
	reply   func(R)         // of NewEntry
	ctx     context.Context // of Node.Propose; nil in a session, whose replies must be equal on all members
}

// JoinErr interrupts host.Join once the caller's context has ended.
func (m *machine[C, R]) JoinErr() error { return m.joinErr() }

// stopped returns why the group has stopped, or nil.
func (m *machine[C, R]) stopped() error {
	if g := m.group.Load(); g != nil {
		return g.Err()
	}
	return nil
}

// A state machine that collects its batch before it works can be interrupted only between batches. So large batches
// are split, into parts that take about batchTime. They do not get smaller than batchMin commands, or a state machine
// with a slow fsync for each batch would lose its throughput.
const (
	batchMin  = 256
	batchTime = 250 * time.Millisecond
)

// Apply implements host.Machine.
func (m *machine[C, R]) Apply(batch []host.Entry) error {
	for len(batch) > batchMin {
		n, started := min(len(batch), max(m.batchMax, batchMin)), time.Now()
		if err := m.apply(batch[:n]); err != nil {
			return err
		}
		if took := time.Since(started); took > batchTime {
			m.batchMax = n / 2
		} else if took < batchTime/2 {
			m.batchMax = max(m.batchMax, 2*n)
		}
		if batch = batch[n:]; len(batch) == 0 {
			return nil
		}
	}
	return m.apply(batch)
}

// apply is one call of the state machine's Apply. If the group stops meanwhile, the iterator ends early. To the state
// machine that is a shorter batch like any other: it is not empty, and each pass over it yields the same entries.
// Otherwise a Durable one could store an index that its state does not have.
func (m *machine[C, R]) apply(batch []host.Entry) error {
	if stopped := m.stopped(); stopped != nil {
		return stopped
	}
	if m.iterator == nil {
		m.iterator = m.entries
	}
	m.call = applyCall{batch: batch}
	err := m.user.Apply(m.iterator)
	c := m.call
	m.call = applyCall{}
	switch {
	case err == nil && c.bad != nil:
		return errorf("apply: %w", c.bad)
	case err != nil && c.ended && len(batch) > 1:
		return errorf("apply entries %d to %d: %w", batch[0].Index, batch[c.given].Index, err)
	case err != nil:
		return errorf("apply entry %d: %w", batch[c.given].Index, err)
	}
	m.storeReplies()
	return c.stopped
}

// applyCall is the state of one call of the state machine's Apply. In a closure each field would be an allocation.
type applyCall struct {
	batch    []host.Entry
	given    int   // the last entry passed to the state machine
	furthest int   // the last entry that any pass has reached
	ended    bool  // the state machine has asked for more entries than there are
	stopped  error // why the group has stopped, if that has cut the batch short
	bad      error // why a pass has ended early otherwise
}

// entries is one pass over the batch of m.call.
func (m *machine[C, R]) entries(yield func(Entry[C, R]) bool) {
	c := &m.call
	for i := range c.batch {
		if i > c.furthest {
			if c.stopped = m.stopped(); c.stopped != nil {
				break
			}
			c.furthest = i
		}
		c.given = i
		e, err := m.decode(&c.batch[i])
		if err != nil {
			c.bad = err
			return
		}
		if !yield(e) {
			c.bad = fmt.Errorf("the state machine left its batch early, before entry %d", e.Index)
			return
		}
	}
	c.ended = true
}

// storeReplies gives the host the replies to session commands, as Apply has left them.
func (m *machine[C, R]) storeReplies() {
	for _, a := range m.answers {
		if a.waiter.replied {
			m.storeReply(a.of, a.waiter.value)
		}
	}
	clear(m.answers)
	m.answers = m.answers[:0]
}

func (m *machine[C, R]) storeReply(a *host.Answer, result R) {
	var b []byte
	switch err := codec.CatchPanic(func() (err error) { b, err = m.results.Append(nil, result); return err }); {
	case len(b) == 0 && isNil(result):
		// Without a stored result a retry returns the zero R. No bytes would decode to an empty one.
	case err != nil:
		m.dropReply(a, err)
	default:
		a.Keep(b)
	}
}

// dropReply makes a retry fail with ErrAnswerLost. The command was applied, so the member must not stop.
func (m *machine[C, R]) dropReply(a *host.Answer, why error) {
	a.Lose()
	if m.unstored.Swap(&why) == nil {
		m.logger.Warn("failed to store the result of a session's command: a retry returns ErrAnswerLost", "error", why)
	}
}

func isNil[R any](result R) bool {
	k := reflect.TypeFor[R]().Kind()
	return (k == reflect.Pointer || k == reflect.Slice) && reflect.ValueOf(result).IsNil()
}

// Snapshot implements host.Machine.
func (m *machine[C, R]) Snapshot() (func(io.Writer) error, error) {
	if m.mayWrite == nil {
		return m.user.Snapshot()
	}
	if err := m.mayWrite(0); err != nil {
		return nil, err
	}
	write, err := m.user.Snapshot()
	if err != nil {
		return nil, err
	}
	return func(w io.Writer) error {
		asking := &askingWriter{w: w, may: m.mayWrite}
		err := write(asking)
		return cmp.Or(err, asking.err) // if write ignores the writer's error, the snapshot is truncated
	}, nil
}

// Restore implements host.Machine.
func (m *machine[C, R]) Restore(r io.Reader) error { return m.user.Restore(r) }

func (m *machine[C, R]) decode(e *host.Entry) (Entry[C, R], error) {
	c, err := m.codec.Decode(e.Command)
	if err != nil {
		// Skipping it would make this member differ from those that can read it.
		return Entry[C, R]{}, errorf("this binary cannot decode the command in entry %d: %w", e.Index, err)
	}
	entry := Entry[C, R]{Index: e.Index, Term: e.Term, Command: c, digest: &e.Digest}
	if e.Proposal != nil {
		entry.waiter = e.Proposal.Owner.(*waiter[R])
	}
	if e.Answer != nil {
		if entry.waiter == nil {
			entry.waiter = &waiter[R]{}
		}
		m.answers = append(m.answers, answer[R]{of: e.Answer, waiter: entry.waiter})
	}
	return entry, nil
}

// askBytes is how much of a snapshot is written between two calls of Config.MaySnapshot.
const askBytes = 1 << 20

// askingWriter fails as soon as Config.MaySnapshot rejects the snapshot.
type askingWriter struct {
	w              io.Writer
	may            func(written int64) error
	written, asked int64
	err            error // of may; all further writes fail with it
}

func (w *askingWriter) Write(b []byte) (int, error) {
	if w.err == nil && w.written-w.asked >= askBytes {
		w.err, w.asked = w.may(w.written), w.written
	}
	if w.err != nil {
		return 0, w.err
	}
	n, err := w.w.Write(b)
	w.written += int64(n)
	return n, err
}
