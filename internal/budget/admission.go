package budget

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// A large write needs several times its size once it is read, and little before. So a burst passes two stages, each
// with its own part of the budget:
//
//	backlog    Requests that have started to arrive, and are unread. They wait in a fair.Queue, until their deadline.
//	admitted   Writes that have a Ticket of that queue, until their calls end.
//
// If either could take the whole budget, the waiting writes would hold what the first of them needs, or the admitted
// ones would leave no memory to wait in.

const (
	// QueuedFrom is the size from which a request counts in the backlog, and a write needs a ticket.
	QueuedFrom = 4 << 10
	// backlogMin holds a few flow control windows.
	backlogMin = 512 << 10
	// smallTicketBytes is the size up to which a ticket is in the smallest class.
	smallTicketBytes = 64 << 10
	// WriteWait is how long large writes wait for memory that none of them can get. Stalled clients are evicted sooner.
	WriteWait = 10 * time.Second
	// uploadPeriod is how long a request may stop arriving before it loses its ticket.
	uploadPeriod = time.Second
)

// admission is the state of both stages.
type admission struct {
	backlog   fair.Pool
	tickets   fair.Queue
	chargedAt atomic.Pointer[time.Time] // when a large write last got its memory
	charging  atomic.Int64              // the calls of AwaitWrite
	rejection atomic.Pointer[error]     // of the last RejectBacklog
}

// setCapacity leaves an eighth of the budget beside the backlog and the tickets. A client without a ticket may use it,
// so that an occasional write does not wait for an import.
func (a *admission) setCapacity(budget int64) {
	a.tickets.SetCapacity(ticketCapacity(budget))
	a.tickets.AdmitOneOfEachFlow(budget / 2)
}

func ticketCapacity(budget int64) int64 { return budget / 8 * 3 }

// BacklogCapacity returns the bytes that the requests in the backlog may hold.
func (b *Budget) BacklogCapacity() int64 { return max(b.Capacity()/2, backlogMin) }

// Backlog returns the bytes that they hold.
func (b *Budget) Backlog() int64 { return b.admission.backlog.Held() }

// EnterBacklog counts bytes, which an account of the client holds, in the backlog, or fails with an *Error. A small
// request passes its client's large ones. The caller calls LeaveBacklog.
func (b *Budget) EnterBacklog(client *fair.Ledger, bytes int64, isSmall bool) error {
	capacity := b.BacklogCapacity()
	r := fair.Request{Holding: &client.Queued, Bytes: bytes, Capacity: capacity, IsSmall: isSmall}
	if !b.take(&b.admission.backlog, r) {
		return &Error{Need: bytes, Capacity: capacity, IsBacklog: true, Client: client}
	}
	b.MarkAllocated(bytes)
	return nil
}

// LeaveBacklog undoes EnterBacklog.
func (b *Budget) LeaveBacklog(client *fair.Ledger, bytes int64) {
	b.admission.backlog.Give(&client.Queued, bytes)
	b.MarkAllocated(-bytes)
}

// RejectBacklog makes the writes that wait now fail with err, instead of getting their tickets. Call it if the cluster
// has stopped applying writes. Otherwise they would time out a few at a time, for hours if they have no deadline.
func (b *Budget) RejectBacklog(err error) { b.admission.rejection.Store(&err) }

// FitsBesideBacklog reports whether a large write may force a charge that has failed. The capacity may have fallen
// since the backlog filled, and only the progress of such writes shrinks the backlog.
func (b *Budget) FitsBesideBacklog(bytes int64) bool {
	total, capacity := b.Held()+bytes, b.Capacity()
	return total-b.Backlog() <= capacity && total <= capacity+capacity/2
}

// AwaitWrite is Await for a charge of a large write that has waited since the given time. It fails once neither this
// write nor another has got its memory for WriteWait, so those that have queued behind a failed one fail at once.
func (b *Budget) AwaitWrite(ctx context.Context, since time.Time, charge func() error) error {
	if last := b.admission.chargedAt.Load(); last != nil && last.After(since) {
		since = *last
	}
	b.admission.charging.Add(1)
	defer b.admission.charging.Add(-1)
	err := awaitFor(ctx, WriteWait-time.Since(since), isShort, charge)
	if err == nil {
		b.admission.chargedAt.Store(new(time.Now()))
	}
	return err
}

// isShort also holds for a charge beyond the capacity, which recovers when the writes before it have been stored.
func isShort(err error) bool {
	_, ok := err.(*Error)
	return ok
}

// HasWaitingWrite reports whether AwaitWrite is running.
func (b *Budget) HasWaitingWrite() bool { return b.admission.charging.Load() > 0 }

// HasAdmittedSince reports whether a large write has got its memory after the given time.
func (b *Budget) HasAdmittedSince(t time.Time) bool {
	last := b.admission.chargedAt.Load()
	return last != nil && last.After(t)
}

// MayAdmit reports whether a write of these bytes is worth a wait. Other writes lower the capacity while they run.
func (b *Budget) MayAdmit(bytes int64) bool {
	return bytes <= b.Capacity() || bytes <= 2*b.Capacity() && !b.admission.tickets.IsIdle()
}

// Ticket is a write's place among the admitted ones. It is safe for concurrent use. A nil Ticket holds nothing.
type Ticket struct {
	queue *fair.Queue

	mu     sync.Mutex
	held   fair.Ticket
	upload *time.Timer // not nil during WatchUpload
}

// Admit waits for a ticket for a write that will charge the bytes. It fails with the error of ctx or of RejectBacklog.
// The caller calls Release.
func (b *Budget) Admit(ctx context.Context, client *fair.Ledger, bytes int64) (*Ticket, error) {
	a := &b.admission
	// A larger ticket would also take the part of the clients without one, for as long as its upload lasts.
	size := min(bytes, ticketCapacity(b.Capacity()))
	wanted := fair.Ticket{Flows: &client.Admissions, Class: fair.ClassOf(bytes, smallTicketBytes), Size: size}
	before := a.rejection.Load()
	if _, err := a.tickets.Acquire(ctx, wanted); err != nil {
		return nil, err
	}
	if rejection := a.rejection.Load(); rejection != before {
		a.tickets.Release(wanted)
		return nil, *rejection
	}
	return &Ticket{queue: &a.tickets, held: wanted}, nil
}

// Shrink releases what the ticket holds beyond the bytes.
func (t *Ticket) Shrink(bytes int64) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if surplus := t.held; surplus.Size > bytes {
		surplus.Size -= bytes
		t.held.Size = bytes
		t.queue.Release(surplus)
	}
}

// Release is idempotent.
func (t *Ticket) Release() {
	t.EndUpload()
	t.Shrink(0)
}

// WatchUpload releases the ticket and calls onStall, which may be nil, if the count of received bytes stalls before
// EndUpload. Otherwise a few clients that stop in mid-request would block the queue while most of the memory is free.
func (t *Ticket) WatchUpload(received *atomic.Int64, onStall func()) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.upload != nil {
		return
	}
	before := received.Load()
	t.upload = time.AfterFunc(uploadPeriod, func() {
		t.mu.Lock()
		now, isWatched := received.Load(), t.upload != nil
		isStalled := isWatched && Stalled(t.held.Size, now-before)
		if before = now; isWatched && !isStalled {
			t.upload.Reset(uploadPeriod)
		}
		t.mu.Unlock()
		if !isStalled {
			return
		}
		if onStall != nil {
			onStall()
		}
		t.Release()
	})
}

// EndUpload ends WatchUpload.
func (t *Ticket) EndUpload() {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.upload != nil {
		t.upload.Stop()
		t.upload = nil
	}
}
