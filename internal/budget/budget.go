// Package budget accounts for the memory that a server's calls hold.
//
// A member has one Budget, and each call has an Account with it. Code that allocates in proportion to a request or to
// stored data charges the call's account first, at the allocation site. So no table has to predict the cost of each
// request type. The owner of an account closes it, which releases everything that was charged. Each account
// belongs to a client, whose ledger has the sum.
package budget

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/budget/fair"
)

const (
	// Wait is how long a call waits for memory that other calls will release.
	Wait = time.Second
	// Retry is the first pause between its attempts. The pause doubles up to retryMax, or thousands of waiting calls
	// would take the CPU from those that they wait for.
	Retry    = 2 * time.Millisecond
	retryMax = 32 * time.Millisecond
)

// Budget is the memory that all calls share, by the rule of package fair. Its capacity follows the free memory. It is
// safe for concurrent use. The zero value has no capacity.
type Budget struct {
	capacity  atomic.Int64
	main      fair.Pool
	reserve   fair.Pool    // for small calls: see smallBytes
	allocated atomic.Int64 // the part of Held that is certain to be on the heap already
	shortages atomic.Int64 // charges that failed only because of what others held

	nobody    fair.Ledger // the member's own work, and other members' calls
	holders   holders
	admission admission
}

// SetCapacity sets the capacity in bytes. It may be less than what is held.
func (b *Budget) SetCapacity(bytes int64) {
	b.capacity.Store(bytes)
	b.admission.setCapacity(bytes)
}

// Capacity returns the capacity in bytes.
func (b *Budget) Capacity() int64 { return b.capacity.Load() }

// Held returns the number of bytes acquired.
func (b *Budget) Held() int64 { return b.main.Held() + b.reserve.Held() }

// LedgerOf returns client, or for nil the ledger of all that belongs to no client.
func (b *Budget) LedgerOf(client *fair.Ledger) *fair.Ledger {
	if client == nil {
		return &b.nobody
	}
	return client
}

// Take acquires bytes for a client outside any account, within a lower capacity. The caller releases them with Give.
func (b *Budget) Take(client *fair.Ledger, bytes, capacity int64) bool {
	return b.take(&b.main, fair.Request{Holding: &b.LedgerOf(client).Memory.Main, Bytes: bytes, Capacity: capacity})
}

// Force is Take even if the bytes are not free.
func (b *Budget) Force(client *fair.Ledger, bytes int64) {
	b.main.Force(&b.LedgerOf(client).Memory.Main, bytes)
}

// Give undoes Take or Force.
func (b *Budget) Give(client *fair.Ledger, bytes int64) {
	b.main.Give(&b.LedgerOf(client).Memory.Main, bytes)
}

func (b *Budget) take(pool *fair.Pool, r fair.Request) bool {
	if pool.Take(r) {
		return true
	}
	if r.Bytes <= r.Capacity {
		b.shortages.Add(1)
	}
	return false
}

// MarkAllocated records that held bytes are on the heap, or with a negative number that they no longer are. A
// capacity that is derived from the size of the heap would otherwise count them twice.
func (b *Budget) MarkAllocated(bytes int64) { b.allocated.Add(bytes) }

// Allocated is the sum of MarkAllocated.
func (b *Budget) Allocated() int64 { return b.allocated.Load() }

// Await calls charge until it succeeds or fails permanently, for up to Wait. It returns the last error of charge.
func Await(ctx context.Context, charge func() error) error {
	return awaitFor(ctx, Wait, Temporary, charge)
}

func awaitFor(ctx context.Context, wait time.Duration, mayPass func(error) bool, charge func() error) error {
	err := charge()
	if !mayPass(err) {
		return err
	}
	start, timer := time.Now(), time.NewTimer(Retry)
	defer timer.Stop()
	for pause := Retry; mayPass(err) && time.Since(start) < wait; timer.Reset(pause) {
		select {
		case <-timer.C:
			err, pause = charge(), min(2*pause, retryMax)
		case <-ctx.Done():
			return err
		}
	}
	return err
}

// Temporary reports whether err is from a charge that can succeed once other calls have finished.
func Temporary(err error) bool {
	short, ok := err.(*Error)
	return ok && short.Temporary()
}

// Error reports a charge that did not fit. All numbers are bytes.
type Error struct {
	Need     int64 // the total that the call would have held
	Free     int64 // what other calls left for it
	Capacity int64 // of the budget

	Resource  fair.Resource
	IsBacklog bool         // the capacity is the backlog's
	Client    *fair.Ledger // whose charge it was
}

// Temporary reports whether the charge can succeed once other calls have finished.
func (e *Error) Temporary() bool { return e.Need <= e.Capacity }

// Lacks returns what was short. No other client is to blame for a charge that can never succeed.
func (e *Error) Lacks() fair.Resource {
	if !e.Temporary() {
		return fair.MemoryOfOneCall
	}
	return e.Resource
}

func (e *Error) Error() string {
	if !e.Temporary() {
		return fmt.Sprintf("the call needs at least %s of memory, and all calls together may have %s",
			Text(e.Need), Text(e.Capacity))
	}
	if e.IsBacklog {
		return fmt.Sprintf("requests that wait for their turn hold all of the %s for them", Text(e.Capacity))
	}
	return fmt.Sprintf("the call needs at least %s of memory, and %s of the %s for calls are free",
		Text(e.Need), Text(e.Free), Text(e.Capacity))
}

// Text formats a number of bytes for a message.
func Text(bytes int64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%d KiB", (bytes+1<<10-1)>>10)
	}
	return fmt.Sprintf("%d MiB", (bytes+1<<19)>>20)
}
