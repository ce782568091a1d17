// Package queue has the two queues through which the parts of a host pass work to each other: Inbox for a single
// consumer, and Pool for work that may block. It starts no goroutine and reads no clock.
package queue

import (
	"slices"
	"sync"

	"github.com/balsa-raft/balsa/internal/base/must"
)

// Inbox is a multi-producer, single-consumer queue. The consumer takes all items at once, as a batch.
type Inbox[T any] struct {
	wake chan struct{} // holds a token when the consumer should check the queue

	mu       sync.Mutex
	items    []T
	bytes    int  // size of the items, as their producers count it
	notified bool // the consumer was woken since it last took the items
	closed   bool
}

// NewInbox returns an empty inbox.
func NewInbox[T any]() *Inbox[T] { return &Inbox[T]{wake: make(chan struct{}, 1)} }

// Put adds an item, and wakes the consumer if it may be idle. It adds nothing and reports false if the inbox is closed,
// or if limit is not zero and the queued items have reached limit bytes.
func (q *Inbox[T]) Put(item T, bytes, limit int) bool {
	idle, ok := q.Add(item, bytes, limit)
	if idle {
		q.Wake()
	}
	return ok
}

// Add is Put without the wake-up: if it reports idle, the caller must wake the consumer.
func (q *Inbox[T]) Add(item T, bytes, limit int) (idle, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed || limit > 0 && q.bytes >= limit {
		return false, false
	}
	q.items = append(q.items, item)
	q.bytes += bytes
	idle, q.notified = !q.notified, true
	return idle, true
}

// EnqueueNoWake adds an item without waking the consumer. It is for items that are cheaper in a batch, when another
// event will wake the consumer soon, at the latest the next tick.
//
// Afterwards the caller must check that this event is still pending, and call WakeIfIdle if it is not. No wake-up is
// lost if the event's flag, such as walwriter.Writer.Busy, is cleared before the event's own item is added, or at the
// latest in the step that takes that item, because a step checks for more items at its end. Either that step sees this
// item too, or the caller sees the cleared flag and wakes the consumer.
func (q *Inbox[T]) EnqueueNoWake(item T) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.closed {
		q.items = append(q.items, item)
	}
	return !q.closed
}

// WakeIfIdle wakes the consumer, unless it was woken since it last took the items.
func (q *Inbox[T]) WakeIfIdle() {
	if q.ClaimWake() {
		q.Wake()
	}
}

// ClaimWake is WakeIfIdle without the wake-up: if it reports true, the caller must wake the consumer.
func (q *Inbox[T]) ClaimWake() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	idle := !q.notified
	q.notified = true
	return idle
}

// Wake wakes the consumer, even if the inbox is empty.
func (q *Inbox[T]) Wake() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// SpareMax is the largest capacity of a slice that is reused. Without it a burst would hold its memory forever.
const SpareMax = 1 << 12

// Emptied returns s without its elements, for reuse, or nil if it is larger than SpareMax.
func Emptied[T any](s []T) []T {
	if cap(s) > SpareMax {
		return nil
	}
	clear(s) // or what the elements point to would live until the slots are used again
	return s[:0]
}

// Take returns all items, and reuses spare for the next ones.
func (q *Inbox[T]) Take(spare []T) []T {
	spare = Emptied(spare)
	q.mu.Lock()
	items := q.items
	q.items, q.bytes, q.notified = spare, 0, false
	q.mu.Unlock()
	return items
}

// TakeUpTo takes items of up to bytesMax bytes in total, or a single larger one. The items that it leaves do not wake
// the consumer again.
func (q *Inbox[T]) TakeUpTo(bytesMax int, bytes func(*T) int, spare []T) []T {
	clear(spare)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.notified = false
	if q.bytes <= bytesMax {
		items := q.items
		q.items, q.bytes = spare[:0], 0
		return items
	}
	n, size := 1, bytes(&q.items[0])
	for n < len(q.items) && size+bytes(&q.items[n]) <= bytesMax {
		size += bytes(&q.items[n])
		n++
	}
	spare = append(spare[:0], q.items[:n]...)
	q.items = slices.Delete(q.items, 0, n)
	q.bytes -= size
	return spare
}

// Close rejects all further items.
func (q *Inbox[T]) Close() {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
}

// Empty reports whether no item is queued.
func (q *Inbox[T]) Empty() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	must.Be1(len(q.items) > 0 || q.bytes == 0,
		"an empty queue counts %d bytes, and would eventually reject new items", q.bytes)
	return len(q.items) == 0
}

// Woken returns the channel on which the consumer waits. Nothing else may receive from it.
func (q *Inbox[T]) Woken() <-chan struct{} { return q.wake }

// Peek returns a copy of the queued items, their size in bytes, and whether the consumer was notified of them.
func (q *Inbox[T]) Peek() (items []T, bytes int, notified bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.items), q.bytes, q.notified
}
