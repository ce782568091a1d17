package memory

import (
	"context"
	"errors"
	"sync"
)

// Accounts that hold at most smallBytes may together overdraw the budget by a quarter, or by overdraftMin if that is
// more. Otherwise a few large calls would starve all small ones, including the deletes that free memory.
const (
	smallBytes   = 96 << 10
	overdraftMin = 8 << 20
)

// ErrClosed is returned by a charge after Close. The call has finished, so the memory is not needed.
var ErrClosed = errors.New("memory: the call has ended")

// Account is the memory that one call holds. It is safe for concurrent use. A nil Account has no limit.
type Account struct {
	budget *Budget

	mu        sync.Mutex
	taken     int64 // bytes taken from the budget
	used      int64 // at most taken; the difference is reserved for later charges
	overdraft int64 // the part of taken that counts in Budget.overdraft
	closed    bool
}

// Open binds a zero account to its budget. The caller must call Close.
func (a *Account) Open(b *Budget) { a.budget = b }

// Close releases all that the account holds. It is idempotent.
func (a *Account) Close() {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.shrink(a.taken)
	a.used, a.closed = 0, true
}

// shrink returns bytes to the budget. The caller holds the mutex.
func (a *Account) shrink(bytes int64) {
	if repaid := min(bytes, a.overdraft); repaid > 0 {
		a.overdraft -= repaid
		a.budget.overdraft.Add(-repaid)
	}
	a.taken -= bytes
	a.budget.Give(bytes)
}

// Take charges bytes, first to the reservation and then to the budget. It never waits, so it may be called with locks
// held. It fails with an *Error or ErrClosed, and then charges nothing.
func (a *Account) Take(bytes int64) error {
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.cover(bytes); err != nil {
		return err
	}
	a.used += bytes
	return nil
}

// HasRoom reports whether Take would leave the reserve for small requests alone.
func (a *Account) HasRoom(bytes int64) bool {
	return a == nil || a.budget == nil || a.budget.Held()+bytes <= a.budget.Capacity()
}

// cover makes sure that bytes are reserved. The caller holds the mutex.
func (a *Account) cover(bytes int64) error {
	need := a.used + bytes
	switch {
	case a.closed:
		return ErrClosed
	case need <= a.taken:
		return nil
	}
	if more := need - a.taken; !a.budget.Take(more) && (need > smallBytes || !a.overdraw(more)) {
		capacity := a.budget.Capacity()
		if need <= smallBytes {
			capacity += overdraftMax(capacity)
		}
		return &Error{Need: need, Free: max(0, capacity-a.budget.Held()+a.taken), Capacity: capacity}
	}
	a.taken = need
	return nil
}

func overdraftMax(capacity int64) int64 { return max(capacity/4, overdraftMin) }

func (a *Account) overdraw(bytes int64) bool {
	if a.budget.overdraft.Add(bytes) > overdraftMax(a.budget.Capacity()) {
		a.budget.overdraft.Add(-bytes)
		a.budget.shortages.Add(1)
		return false
	}
	a.overdraft += bytes
	a.budget.Force(bytes)
	return true
}

// Reserve guarantees that later charges totaling bytes succeed. It waits up to Wait for other calls to release memory,
// but fails at once if the account would exceed the budget's capacity.
func (a *Account) Reserve(ctx context.Context, bytes int64) error {
	if a == nil {
		return nil
	}
	return Await(ctx, func() error {
		a.mu.Lock()
		defer a.mu.Unlock()
		return a.cover(bytes)
	})
}

// Await is Take, but it waits as Reserve does.
func (a *Account) Await(ctx context.Context, bytes int64) error {
	return Await(ctx, func() error { return a.Take(bytes) })
}

// Give releases charged bytes to the budget before the call finishes.
func (a *Account) Give(bytes int64) {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	bytes = min(bytes, a.used) // Close may have returned them
	a.used -= bytes
	a.shrink(bytes)
}

// Force charges bytes even if they are not free. It is for memory that is allocated already, and for amounts that
// something else bounds.
func (a *Account) Force(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return
	}
	if a.used += bytes; a.used > a.taken {
		a.budget.Force(a.used - a.taken)
		a.taken = a.used
	}
}

// Keep makes the account hold exactly bytes, without a reservation, even if they are not free. It is for what is
// allocated already and outlives the rest of a call.
func (a *Account) Keep(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.closed && (bytes != a.taken || bytes != a.used) {
		a.shrink(a.taken - bytes)
		a.used = bytes
	}
}

// Used returns the number of bytes charged.
func (a *Account) Used() int64 {
	if a == nil {
		return 0
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.used
}

// Key is the context key of the *Account.
type Key struct{}

// With returns a context that has the account.
func With(ctx context.Context, a *Account) context.Context { return context.WithValue(ctx, Key{}, a) }

// Of returns the account of a context, or nil if it has none.
func Of(ctx context.Context) *Account {
	a, _ := ctx.Value(Key{}).(*Account)
	return a
}
