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

// machine adapts the user's StateMachine to host.Machine. It decodes entries into typed commands.
type machine[C, R any] struct {
	user      StateMachine[C, R]
	codec     Codec[C]
	results   Codec[R]
	replies   []sessionReply[R] // scratch space for the current batch
	versioned Versioned[C]      // user, if it implements Versioned

	call     applyCall
	iterator iter.Seq[Entry[C, R]] // the entries method, cached so that apply does not allocate

	maySnapshot func(int64) error // Config.MaySnapshot
	node        *Node[C, R]       // for AskVersion
	timeline    *archive.Timeline // nil without an Archive

	joinErr  func() error               // Err of the context passed to Open or Join
	group    atomic.Pointer[host.Group] // nil until Open or Join sets it, and in LoadFolder
	batchMax int                        // adaptive limit on commands per user.Apply; at least batchMin is used

	strict     bool   // reject types that lose data when encoded: see checkTypes
	resultLoss string // describes the data that results lose when encoded

	logger       *slog.Logger
	lastStoreErr atomic.Pointer[error] // why the latest result could not be stored
}

// newMachine returns the host's adapter for the user's state machine. It fails if the state machine has the methods of
// an optional interface with the wrong type arguments, because they would never be called.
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
		return nil, fmt.Errorf("balsa: %v does not implement Versioned[%v]: its methods have the wrong signatures",
			t, reflect.TypeFor[C]())
	}
	codecs, hasCodecs := t.MethodByName("Codecs")
	if _, ok := user.(Coded[C, R]); hasCodecs && !ok && codecs.Type.NumOut() == 2 {
		return nil, fmt.Errorf("balsa: %v does not implement Coded[%v, %v]: its method Codecs has the wrong signature",
			t, reflect.TypeFor[C](), reflect.TypeFor[R]())
	}
	return m, nil
}

// sessionReply pairs a session command's result slot with the waiter that receives the state machine's reply.
type sessionReply[R any] struct {
	slot   *host.Answer
	waiter *waiter[R]
}

// waiter is a caller of Propose on this member.
type waiter[R any] struct {
	host.Proposal
	value   R
	replied bool
	reply   func(R)         // the callback passed to NewEntry
	ctx     context.Context // from Node.Propose; nil in a session, whose replies must be equal on all members
}

// JoinErr interrupts host.Join once the caller's context has ended.
func (m *machine[C, R]) JoinErr() error { return m.joinErr() }

// stopErr returns the error with which the group stopped, or nil.
func (m *machine[C, R]) stopErr() error {
	if g := m.group.Load(); g != nil {
		return g.Err()
	}
	return nil
}

// A state machine that buffers its whole batch before it applies it can be interrupted only between batches. So large
// batches are split into parts that take about batchTime. A part has at least batchMin commands, or a state machine
// with a slow fsync per batch would lose throughput.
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

// apply calls the state machine's Apply once. If the group stops meanwhile, the iterator ends early. The state machine
// then sees an ordinary, shorter batch: it is not empty, and every iteration yields the same entries. Otherwise a
// Durable state machine could store an applied index that is ahead of its state.
func (m *machine[C, R]) apply(batch []host.Entry) error {
	if stopped := m.stopErr(); stopped != nil {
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
	case err == nil && c.iterErr != nil:
		return errorf("apply: %w", c.iterErr)
	case err != nil && c.exhausted && len(batch) > 1:
		return errorf("apply entries %d to %d: %w", batch[0].Index, batch[c.current].Index, err)
	case err != nil:
		return errorf("apply entry %d: %w", batch[c.current].Index, err)
	}
	m.storeReplies()
	return c.stopped
}

// applyCall is the state of one call of the state machine's Apply. In a closure each field would be an allocation.
type applyCall struct {
	batch     []host.Entry
	current   int   // the last entry passed to the state machine
	furthest  int   // the highest entry that any iteration has reached
	exhausted bool  // the state machine has iterated to the end of the batch
	stopped   error // the group's error, if a stop cut the batch short
	iterErr   error // why an iteration ended early for any other reason
}

// entries iterates once over the batch in m.call.
func (m *machine[C, R]) entries(yield func(Entry[C, R]) bool) {
	c := &m.call
	for i := range c.batch {
		if i > c.furthest {
			if c.stopped = m.stopErr(); c.stopped != nil {
				break
			}
			c.furthest = i
		}
		c.current = i
		e, err := m.decode(&c.batch[i])
		if err != nil {
			c.iterErr = err
			return
		}
		if !yield(e) {
			c.iterErr = fmt.Errorf("the state machine stopped iterating over its batch at entry %d", e.Index)
			return
		}
	}
	c.exhausted = true
}

// storeReplies passes the replies to session commands to the host, after Apply has returned.
func (m *machine[C, R]) storeReplies() {
	for _, a := range m.replies {
		if a.waiter.replied {
			m.storeReply(a.slot, a.waiter.value)
		}
	}
	clear(m.replies)
	m.replies = m.replies[:0]
}

func (m *machine[C, R]) storeReply(a *host.Answer, result R) {
	var b []byte
	switch err := codec.CatchPanic(func() (err error) { b, err = m.results.Append(nil, result); return err }); {
	case len(b) == 0 && isNil(result):
		// Store nothing, so that a retry returns the zero R. Zero bytes would decode to an empty, non-nil value.
	case err != nil:
		m.dropReply(a, err)
	default:
		a.Keep(b)
	}
}

// dropReply makes a retry fail with ErrAnswerLost. The command was applied, so the member must not stop.
func (m *machine[C, R]) dropReply(a *host.Answer, err error) {
	a.Lose()
	if m.lastStoreErr.Swap(&err) == nil {
		m.logger.Warn("failed to store the result of a session's command: a retry returns ErrAnswerLost", "error", err)
	}
}

func isNil[R any](result R) bool {
	k := reflect.TypeFor[R]().Kind()
	return (k == reflect.Pointer || k == reflect.Slice) && reflect.ValueOf(result).IsNil()
}

// Snapshot implements host.Machine.
func (m *machine[C, R]) Snapshot() (func(io.Writer) error, error) {
	if m.maySnapshot == nil {
		return m.user.Snapshot()
	}
	if err := m.maySnapshot(0); err != nil {
		return nil, err
	}
	write, err := m.user.Snapshot()
	if err != nil {
		return nil, err
	}
	return func(w io.Writer) error {
		guarded := &guardedWriter{w: w, check: m.maySnapshot}
		err := write(guarded)
		return cmp.Or(err, guarded.err) // if write ignores the writer's error, the snapshot is truncated
	}, nil
}

// Restore implements host.Machine.
func (m *machine[C, R]) Restore(r io.Reader) error { return m.user.Restore(r) }

func (m *machine[C, R]) decode(e *host.Entry) (Entry[C, R], error) {
	c, err := m.codec.Decode(e.Command)
	if err != nil {
		// Skipping the command would make this member diverge from those that can decode it.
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
		m.replies = append(m.replies, sessionReply[R]{slot: e.Answer, waiter: entry.waiter})
	}
	return entry, nil
}

// snapshotCheckBytes is how much of a snapshot is written between two calls of Config.MaySnapshot.
const snapshotCheckBytes = 1 << 20

// guardedWriter fails as soon as Config.MaySnapshot rejects the snapshot.
type guardedWriter struct {
	w                  io.Writer
	check              func(written int64) error
	written, checkedAt int64
	err                error // from check; all further writes fail with it
}

func (w *guardedWriter) Write(b []byte) (int, error) {
	if w.err == nil && w.written-w.checkedAt >= snapshotCheckBytes {
		w.err, w.checkedAt = w.check(w.written), w.written
	}
	if w.err != nil {
		return 0, w.err
	}
	n, err := w.w.Write(b)
	w.written += int64(n)
	return n, err
}
