package node

import (
	"fmt"
	"reflect"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node/codec"
)

// sessionReply pairs a session command's result slot with the waiter that receives the state machine's reply.
type sessionReply[R any] struct {
	slot   *host.Response
	waiter *waiter[R]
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
// then sees an ordinary, shorter batch: it is not empty, and every iteration yields the same entries. Otherwise an
// OnDiskStateMachine could store an applied index that is ahead of its state.
func (m *machine[C, R]) apply(batch []host.Entry) error {
	if stopped := m.stopErr(); stopped != nil {
		return stopped
	}
	first, err := m.decode(&batch[0]) // inside Apply, a failure would leave the batch empty
	if err != nil {
		return errorf("apply: %w", err)
	}
	m.call = applyCall[C]{batch: batch, first: first}
	err = m.applyCall()
	c := m.call
	m.call = applyCall[C]{}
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
type applyCall[C any] struct {
	batch       []host.Entry
	first       C     // the command of the first entry, for the first iteration
	isFirstUsed bool  // the state machine has had first, and may have changed it
	current     int   // the last entry passed to the state machine
	furthest    int   // the highest entry that any iteration has reached
	exhausted   bool  // the state machine has iterated to the end of the batch
	stopped     error // the group's error, if a stop cut the batch short
	iterErr     error // why an iteration ended early for any other reason
}

// iterate iterates once over the batch in m.call.
func iterate[C, R any, E ~entryFields[C, R]](m *machine[C, R], yield func(E) bool) {
	c := &m.call
	for i := range c.batch {
		if i > c.furthest {
			if c.stopped = m.stopErr(); c.stopped != nil {
				break
			}
			c.furthest = i
		}
		c.current = i
		command, needsDecoding := c.first, c.isFirstUsed
		c.isFirstUsed = true
		if needsDecoding {
			var err error
			command, err = m.decode(&c.batch[i])
			if err != nil {
				c.iterErr = err
				return
			}
		}
		e := m.entryOf(&c.batch[i], command)
		if !yield(E(e)) {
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

func (m *machine[C, R]) storeReply(a *host.Response, result R) {
	var b []byte
	switch err := codec.CatchPanic(func() (err error) { b, err = m.Results.Append(nil, result); return err }); {
	case len(b) == 0 && isNil(result):
		// Store nothing, so that a retry returns the zero R. Zero bytes would decode to an empty, non-nil value.
	case err != nil:
		m.dropReply(a, err)
	default:
		a.Keep(b)
	}
}

// dropReply makes a retry fail with ErrResultUnavailable. The command was applied, so the member must not stop.
func (m *machine[C, R]) dropReply(a *host.Response, err error) {
	a.Lose()
	if m.lastStoreErr.Swap(&err) == nil {
		m.logger.Warn("failed to store the result of a session's command: a retry returns ErrResultUnavailable",
			"error", err)
	}
}

func isNil[R any](result R) bool {
	k := reflect.TypeFor[R]().Kind()
	return (k == reflect.Pointer || k == reflect.Slice) && reflect.ValueOf(result).IsNil()
}

func (m *machine[C, R]) decode(e *host.Entry) (C, error) {
	c, err := m.Commands.Decode(e.Command)
	if err != nil {
		// Skipping the command would make this member diverge from those that can decode it.
		return c, errorf("this binary cannot decode the command in entry %d: %w", e.Index, err)
	}
	return c, nil
}

func (m *machine[C, R]) entryOf(e *host.Entry, c C) Entry[C, R] {
	entry := Entry[C, R]{Index: e.Index, Term: e.Term, Command: c, digest: &e.Digest}
	if e.Proposal != nil {
		entry.waiter = e.Proposal.Owner.(*waiter[R])
	}
	if e.Response != nil {
		entry.session = m
		if entry.waiter == nil {
			entry.waiter = &waiter[R]{}
		}
		m.replies = append(m.replies, sessionReply[R]{slot: e.Response, waiter: entry.waiter})
	}
	return entry
}
