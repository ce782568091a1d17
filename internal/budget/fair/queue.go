package fair

import (
	"container/heap"
	"context"
	"sync"
	"sync/atomic"
)

// A Queue is self-clocked fair queueing. A waiter's turn is the total size that its flow has had to wait for, up to and
// including it, counted from the turn that is being served. If A has queued sizes 50, 50 and 50, their turns are 50,
// 100 and 150. If B then queues size 2 while turn 50 is served, its turn is 52. So the client with the most waits
// longest, and no waiter starves.

// classes is the number of flows of a client. Each has calls of about one size, so that small calls pass large ones.
const classes = 4

// Flows is a client's state in one queue.
type Flows struct {
	total   atomic.Int64 // the size that is held or waited for
	classes [classes]flow
}

// flow is guarded by its queue's mutex.
type flow struct {
	held     int64
	waiters  int
	lastTurn int64
}

// Ticket is a request to a queue.
type Ticket struct {
	Flows *Flows // the client's
	Class int    // see ClassOf
	Size  int64
}

func (t Ticket) flow() *flow { return &t.Flows.classes[t.Class] }

// ClassOf returns the class of a call that does this much work. Class 0 is up to small, and each further one is for
// eight times as much.
func ClassOf(work, small int64) int {
	class := 0
	for limit := small; work > limit && class < classes-1; limit *= 8 {
		class++
	}
	return class
}

// Queue is a weighted semaphore. It always admits one ticket, however large. It is safe for concurrent use.
type Queue struct {
	mu       sync.Mutex
	capacity int64
	exemptTo int64 // see AdmitOneOfEachFlow
	held     int64
	turn     int64 // of the last waiter that was admitted
	waiters  waiters
}

type waiter struct {
	Ticket
	turn     int64
	index    int   // in the heap
	ahead    int64 // what was held when it was admitted
	admitted chan struct{}
}

// HasWaiters reports whether any ticket waits.
func (q *Queue) HasWaiters() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.waiters) > 0
}

// IsIdle reports whether no ticket is held.
func (q *Queue) IsIdle() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.held == 0
}

// SetCapacity changes the total size that may be held.
func (q *Queue) SetCapacity(capacity int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.capacity = capacity
	q.admitWaiters()
}

// AdmitOneOfEachFlow lets a flow that holds nothing exceed the capacity while less than limit is held, so that an
// occasional call does not wait.
func (q *Queue) AdmitOneOfEachFlow(limit int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.exemptTo = limit
	q.admitWaiters()
}

// TryAcquire is Acquire for a ticket that need not wait. It reports false for any other.
func (q *Queue) TryAcquire(t Ticket) (ahead int64, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.admitsAtOnce(t) {
		return 0, false
	}
	ahead = q.held
	t.Flows.total.Add(t.Size)
	q.hold(t)
	return ahead, true
}

// Acquire waits for the ticket's turn, and returns the size that was held before it. Unless it fails with the error of
// ctx, the caller must call Release.
func (q *Queue) Acquire(ctx context.Context, t Ticket) (ahead int64, err error) {
	if ahead, ok := q.TryAcquire(t); ok {
		return ahead, nil
	}
	t.Flows.total.Add(t.Size)
	q.mu.Lock()
	w := q.enqueue(t)
	q.mu.Unlock()
	select {
	case <-w.admitted:
		return w.ahead, nil
	case <-ctx.Done():
		q.withdraw(w)
		return 0, ctx.Err()
	}
}

// Release ends a ticket that Acquire has admitted, and reports whether any ticket was waiting.
func (q *Queue) Release(t Ticket) (hadWaiters bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	hadWaiters = len(q.waiters) > 0
	q.release(t)
	return hadWaiters
}

func (q *Queue) withdraw(w *waiter) {
	q.mu.Lock()
	defer q.mu.Unlock()
	select {
	case <-w.admitted:
		q.release(w.Ticket)
	default:
		heap.Remove(&q.waiters, w.index)
		w.flow().waiters--
		w.Flows.total.Add(-w.Size)
		q.admitWaiters()
	}
}

// The caller of each method below holds the mutex.

func (q *Queue) admitsAtOnce(t Ticket) bool {
	return q.isExempt(t) && t.flow().waiters == 0 || len(q.waiters) == 0 && q.fits(t)
}

func (q *Queue) isExempt(t Ticket) bool { return q.held < q.exemptTo && t.flow().held == 0 }

func (q *Queue) fits(t Ticket) bool {
	return q.held == 0 || q.held+t.Size <= q.capacity || q.isExempt(t)
}

func (q *Queue) hold(t Ticket) {
	q.held += t.Size
	t.flow().held += t.Size
}

func (q *Queue) release(t Ticket) {
	q.held -= t.Size
	t.flow().held -= t.Size
	t.Flows.total.Add(-t.Size)
	q.admitWaiters()
}

func (q *Queue) enqueue(t Ticket) *waiter {
	f := t.flow()
	if f.waiters == 0 { // otherwise a flow would still pay for the waiters that were canceled
		f.lastTurn = q.turn
	}
	f.lastTurn = max(f.lastTurn, q.turn) + t.Size
	f.waiters++
	w := &waiter{Ticket: t, turn: f.lastTurn, admitted: make(chan struct{})}
	heap.Push(&q.waiters, w)
	q.admitWaiters() // there may be space: the first waiter was too large for it, or it was freed just now
	return w
}

func (q *Queue) admitWaiters() {
	for len(q.waiters) > 0 && q.fits(q.waiters[0].Ticket) {
		w := heap.Pop(&q.waiters).(*waiter)
		q.turn = w.turn
		w.flow().waiters--
		w.ahead = q.held
		q.hold(w.Ticket)
		close(w.admitted)
	}
}

// waiters is a heap, with the earliest turn first.
type waiters []*waiter

func (h waiters) Len() int           { return len(h) }
func (h waiters) Less(i, j int) bool { return h[i].turn < h[j].turn }

func (h waiters) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index = i
	h[j].index = j
}

func (h *waiters) Push(x any) {
	w := x.(*waiter)
	w.index = len(*h)
	*h = append(*h, w)
}

func (h *waiters) Pop() any {
	last := len(*h) - 1
	w := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return w
}
