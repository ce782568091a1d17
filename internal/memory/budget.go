// Package memory accounts for the memory that a server's calls hold.
//
// A process has one Budget, and each call has an Account with it. Code that allocates in proportion to a request or
// to stored data charges the call's account first, at the place where it allocates. So no table of request types has
// to foresee what a request costs. Whoever opens an account closes it, and that returns everything that was charged.
package memory

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

const (
	// Wait is how long a call waits for memory that other calls will release.
	Wait = time.Second
	// Retry is how often it tries again meanwhile.
	Retry = 5 * time.Millisecond
)

// Budget is a weighted semaphore whose capacity follows the free memory. It is safe for concurrent use. The zero value
// has no capacity.
type Budget struct {
	held      atomic.Int64
	allocated atomic.Int64 // the part of held that is certain to be on the heap already
	room      atomic.Int64
}

// SetRoom sets the capacity in bytes. It may be less than what is held.
func (b *Budget) SetRoom(bytes int64) { b.room.Store(bytes) }

// Room is the capacity in bytes.
func (b *Budget) Room() int64 { return b.room.Load() }

// Held is how many bytes are taken.
func (b *Budget) Held() int64 { return b.held.Load() }

// Take takes bytes if they are free. The caller returns them with Give.
func (b *Budget) Take(bytes int64) bool { return b.take(bytes, b.Room()) }

func (b *Budget) take(bytes, room int64) bool {
	for {
		held := b.held.Load()
		if bytes > room-held {
			return false
		}
		if b.held.CompareAndSwap(held, held+bytes) {
			return true
		}
	}
}

// Force takes bytes even if they are not free. It is for memory that is allocated already.
func (b *Budget) Force(bytes int64) { b.held.Add(bytes) }

// Give returns bytes that were taken.
func (b *Budget) Give(bytes int64) { b.held.Add(-bytes) }

// MarkAllocated records that held bytes are on the heap, or with a negative number that they no longer are. Whoever
// derives the capacity from the size of the heap would otherwise count them twice.
func (b *Budget) MarkAllocated(bytes int64) { b.allocated.Add(bytes) }

// Allocated is the sum of MarkAllocated.
func (b *Budget) Allocated() int64 { return b.allocated.Load() }

// Await is Take, but it waits up to Wait for others to release memory. It does not wait for more than the capacity.
func (b *Budget) Await(ctx context.Context, bytes int64) bool {
	return retry(ctx, func() (done, hopeless bool) { return b.Take(bytes), bytes > b.Room() })
}

func retry(ctx context.Context, try func() (done, hopeless bool)) bool {
	done, hopeless := try()
	if done || hopeless {
		return done
	}
	began, again := time.Now(), time.NewTicker(Retry)
	defer again.Stop()
	for !done && !hopeless && time.Since(began) < Wait {
		select {
		case <-again.C:
			done, hopeless = try()
		case <-ctx.Done():
			return false
		}
	}
	return done
}

// Error reports a charge that did not fit. All numbers are bytes.
type Error struct {
	Need int64 // what the call would have held in all
	Free int64 // what other calls left for it
	Room int64 // the capacity of the budget
}

// Temporary reports whether the charge can succeed once other calls have ended.
func (e *Error) Temporary() bool { return e.Need <= e.Room }

func (e *Error) Error() string {
	return fmt.Sprintf("the call needs at least %s of memory, and %s of the %s for calls are free",
		Text(e.Need), Text(e.Free), Text(e.Room))
}

// Text formats a number of bytes for a message.
func Text(bytes int64) string {
	if bytes < 1<<20 {
		return fmt.Sprintf("%d KiB", (bytes+1<<10-1)>>10)
	}
	return fmt.Sprintf("%d MiB", (bytes+1<<19)>>20)
}
