package writes

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
)

// Raft applies writes in order, so each write and each linearizable read waits for all writes that were proposed before
// it, on every member. So a member proposes only a window of writes at a time. The others wait in a fair.Queue, where
// smaller ones and those of other clients can pass.
//
// The window is what the cluster completes within a target latency. If a write alone takes 2 ms, the target is 26 ms,
// and at 50 MB/s the window is 1.3 MB. While another client writes now and then, they are 6 ms and 300 kB.

const (
	// The target is unloadedFactor times the latency of a write alone, plus queueingAllowed. Less would leave the disk
	// or the network idle, and cost a sole client throughput.
	unloadedFactor  = 3
	queueingAllowed = 20 * time.Millisecond
	// These replace them for contendedFor after an occasional writer has met a backlog of another client.
	contendedFactor, contendedQueueing = 2, 2 * time.Millisecond
	contendedFor                       = 2 * time.Second

	// The window stays within these bytes. The maximum is below the limit on a node's pending proposals.
	windowMin, windowMax = 512 << 10, 12 << 20
	contendedWindowMin   = 128 << 10
	// It also stays within 1/budgetShare of the memory for calls, because its writes may exceed that: see wait.
	budgetShare = 32
	// A write behind at most unloadedBytes of others counts as alone.
	unloadedBytes = 32 << 10

	// smallWriteBytes is the cost up to which a write is in the smallest class.
	smallWriteBytes = 4 << 10
)

// window admits writes while their cost, in bytes, fits into its size. It is safe for concurrent use.
type window struct {
	budget         *budget.Budget
	timeout        time.Duration // the request timeout
	start          time.Time
	queue          fair.Queue   // counts the cost of the writes in the window, and orders those that wait
	completed      atomic.Int64 // the cost of all writes that have been applied
	completedAt    atomic.Int64 // when the last one was, as the time since start
	contendedUntil atomic.Int64 // in Unix nanoseconds

	mu          sync.Mutex
	bytes       int64         // the size, which is the capacity of queue
	isContended bool          // the size was chosen for the shorter target
	unloaded    time.Duration // the latency of a write alone
	unloadedAt  time.Time     // when that was last updated
	// The period over which the rate is being measured.
	periodStart     time.Time
	completedBefore int64
}

func newWindow(budget *budget.Budget, timeout time.Duration) *window {
	w := &window{budget: budget, timeout: timeout, start: time.Now(), periodStart: time.Now()}
	w.queue.AdmitOneOfEachFlow(math.MaxInt64)
	w.resize(windowMin)
	return w
}

// admission is a write in the window.
type admission struct {
	fair.Ticket
	at      time.Time
	isAlone bool
	since   time.Time     // when it started to wait
	timeout time.Duration // what is left of the request timeout
}

// errQueueFull means that the client's deadline has passed while other writes were applied.
var errQueueFull = errors.New("too many writes are queued")

// enter waits until a write may be proposed. size is that of its request. Unless it fails, the caller must call leave
// or abandon.
func (w *window) enter(ctx context.Context, account *budget.Account, size, cost int64) (admission, error) {
	client := w.budget.LedgerOf(account.Client())
	t := fair.Ticket{Flows: &client.Writes, Class: fair.ClassOf(cost, smallWriteBytes), Size: cost}
	ahead, ok := w.queue.TryAcquire(t)
	var err error
	since := time.Now()
	now, timeout := since, w.timeout
	if !ok {
		ahead, err = w.wait(ctx, t, account, size)
		now, timeout = time.Now(), w.timeLeft(since)
	}
	isOccasional := client.Held(fair.Proposals) == cost
	if ok && isOccasional && ahead > 0 && w.queue.HasWaiters() {
		w.contendedUntil.Store(now.Add(contendedFor).UnixNano())
	}
	return admission{Ticket: t, at: now, isAlone: ahead <= unloadedBytes, since: since, timeout: timeout}, err
}

// timeLeft returns what is left of the request timeout for a write that has waited since the given time. The timeout
// is for a cluster that has stopped, so it starts again with each write that is applied.
func (w *window) timeLeft(since time.Time) time.Duration {
	return w.timeout - min(time.Since(since), time.Since(w.start)-time.Duration(w.completedAt.Load()))
}

// untilStopped returns a child of ctx that is canceled once timeLeft is used up.
func (w *window) untilStopped(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	since := time.Now()
	timer := time.AfterFunc(w.timeout, func() {
		for left := w.timeLeft(since); left > 0 && wakeup.Sleep(ctx, left); {
			left = w.timeLeft(since)
		}
		cancel()
	})
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

// waitingCopies is how many of its grpcmem.RequestCopies a write is charged while it waits. It has one.
const waitingCopies = 2

// wait lends the memory of the copies that do not exist yet to other calls. Otherwise an import would leave
// little for reads. It takes them back even if they are not free, because the waiters may hold all.
func (w *window) wait(ctx context.Context, t fair.Ticket, account *budget.Account, size int64) (int64, error) {
	if size > smallWriteBytes && account != nil {
		lent := min((grpcmem.RequestCopies-waitingCopies)*size, account.Used())
		account.Give(lent)
		w.budget.MarkAllocated(size)
		defer account.Force(lent)
		defer w.budget.MarkAllocated(-size)
	}
	completedBefore := w.completed.Load()
	waiting, cancel := w.untilStopped(ctx)
	defer cancel()
	ahead, err := w.queue.Acquire(waiting, t)
	switch {
	case err != nil && ctx.Err() == nil:
		return 0, context.DeadlineExceeded
	case errors.Is(err, context.DeadlineExceeded) && w.completed.Load() != completedBefore:
		return 0, errQueueFull
	}
	return ahead, err
}

// abandon is for a write that has no result. It may still be in the log, so it stays in the window for as long as that
// usually takes. Otherwise a client with short deadlines would get a new window at each one.
func (w *window) abandon(a admission) {
	w.mu.Lock()
	remaining := 2*w.target() - time.Since(a.at)
	w.mu.Unlock()
	if remaining <= 0 {
		w.queue.Release(a.Ticket)
		return
	}
	time.AfterFunc(remaining, func() { w.queue.Release(a.Ticket) })
}

// leave is for a write that has been applied.
func (w *window) leave(a admission) {
	now := time.Now()
	w.completedAt.Store(int64(now.Sub(w.start))) // before the next write is admitted, and calls timeLeft
	hadWaiters := w.queue.Release(a.Ticket)
	w.completed.Add(a.Size)
	if w.mu.TryLock() { // a sample is enough
		w.adapt(a, now, hadWaiters)
		w.mu.Unlock()
	}
}

// The caller of each method below holds the mutex.

func (w *window) target() time.Duration { return unloadedFactor*w.unloaded + queueingAllowed }

func (w *window) floor() int64 {
	if w.isContended {
		return contendedWindowMin
	}
	return windowMin
}

func (w *window) adapt(a admission, now time.Time, hadWaiters bool) {
	latency := now.Sub(a.at)
	// If even the smallest windows come near the target, the target is too low, as on a WAN after a start under load.
	isTooLow := w.bytes < w.floor()*3/2 && latency > w.target()/2
	// No write is alone during an import. Without this, a stall at its start would widen the window until its end.
	isTooHigh := latency < w.unloaded
	showsUnloaded := a.isAlone || isTooLow || isTooHigh
	if showsUnloaded && !a.at.Before(w.unloadedAt) { // one stall delays many writes, and must count once
		w.updateUnloaded(latency)
		w.unloadedAt = now
	}
	target := w.target()
	w.isContended = now.UnixNano() < w.contendedUntil.Load()
	if w.isContended {
		target = contendedFactor*w.unloaded + contendedQueueing
	}
	if hadWaiters && latency < target/2 { // so that a burst need not wait for the end of a period
		w.resize(w.bytes + a.Size)
	}
	period := now.Sub(w.periodStart)
	if period < target {
		return
	}
	completed := w.completed.Load()
	perTarget := float64(completed-w.completedBefore) * float64(target) / float64(period)
	halvings := min(period/target, 32)
	w.resize(max(int64(perTarget), w.bytes>>halvings))
	w.periodStart = now
	w.completedBefore = completed
}

// updateUnloaded rises slowly, or a single stall would widen the window for as long as the load lasts.
func (w *window) updateUnloaded(latency time.Duration) {
	if latency < w.unloaded {
		w.unloaded -= (w.unloaded - latency) / 2
		return
	}
	latency = min(latency, 2*w.unloaded+queueingAllowed)
	w.unloaded += (latency - w.unloaded) / 8
}

func (w *window) resize(bytes int64) {
	bytes = max(min(bytes, windowMax, w.budget.Capacity()/budgetShare), w.floor())
	if bytes != w.bytes {
		w.bytes = bytes
		w.queue.SetCapacity(bytes)
	}
}
