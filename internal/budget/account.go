package budget

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// Accounts that hold at most smallBytes also have a reserve: a quarter of the budget, or reserveMin if that is more.
// Otherwise a few large calls would starve all small ones, including the deletes that free memory.
const (
	smallBytes = 96 << 10
	reserveMin = 8 << 20
)

// An account is small for fair.Request if it holds at most 1/smallShare of the budget, or tinyBytes in the reserve.
const (
	smallShare = 64
	tinyBytes  = 32 << 10
)

// ErrClosed is returned by a charge after Close. The call has finished, so the memory is not needed.
var ErrClosed = errors.New("budget: the call has ended")

// Account is the memory that one call holds. It is safe for concurrent use. A nil Account has no limit.
//
// A Budget has two pools: the main one, and a reserve from which only small accounts may take. An account takes bytes
// from the pools, and the call then uses them. It may take more than it uses yet, so that a later charge cannot fail.
// At all times:
//
//	0 <= used <= taken    and    0 <= ofReserve <= taken
//
// The main pool and the client's ledger count taken - ofReserve bytes for this account, and the reserve counts the
// rest. For example, a small call while the main pool is full:
//
//	                 taken  used  ofReserve
//	Take(1000)        1000  1000       1000   from the reserve
//	Force(500)        1500  1500       1000   overdraws the main pool
//	Close()              0     0          0   repays the reserve first
type Account struct {
	budget *Budget

	client  atomic.Pointer[fair.Ledger] // changed only with the mutex held
	scanned atomic.Int64                // keys that the call has read, for the scan limit

	mu        sync.Mutex
	taken     int64 // bytes taken from the pools
	used      int64 // bytes that the call has charged, and not given back
	ofReserve int64 // the part of taken that is from Budget.reserve
	closed    bool  // all is repaid, and charges fail with ErrClosed
}

// Open binds a zero account to its budget and its client, which may be nil. The caller must call Close.
func (a *Account) Open(b *Budget, client *fair.Ledger) {
	a.budget = b
	a.client.Store(b.LedgerOf(client))
}

// Client returns the ledger that the account charges, or nil for a nil account.
func (a *Account) Client() *fair.Ledger {
	if a == nil {
		return nil
	}
	return a.client.Load()
}

// MoveTo charges another client for all that the account holds, and will hold.
func (a *Account) MoveTo(client *fair.Ledger) {
	a.mu.Lock()
	defer a.mu.Unlock()
	from := &a.client.Swap(client).Memory
	ofMain := a.taken - a.ofReserve
	a.budget.main.Force(&client.Memory.Main, ofMain)
	a.budget.main.Give(&from.Main, ofMain)
	a.budget.reserve.Force(&client.Memory.Reserve, a.ofReserve)
	a.budget.reserve.Give(&from.Reserve, a.ofReserve)
}

// CountScanned records that the call has scanned more keys.
func (a *Account) CountScanned(keys int64) {
	if a != nil {
		a.scanned.Add(keys)
		a.Client().ScannedKeys.Add(keys)
	}
}

// Scanned returns the sum of CountScanned.
func (a *Account) Scanned() int64 {
	if a == nil {
		return 0
	}
	return a.scanned.Load()
}

// Close releases all that the account holds. It is idempotent.
func (a *Account) Close() {
	if a == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.resize(0)
	a.used, a.closed = 0, true
}

// resize sets taken. Growth overdraws the main pool if need be. What the account no longer needs goes to the reserve
// first, because small calls depend on that. The caller holds the mutex.
func (a *Account) resize(taken int64) {
	surplus := a.taken - taken
	a.taken = taken
	if surplus < 0 {
		a.budget.main.Force(&a.Client().Memory.Main, -surplus)
		return
	}
	if repaid := min(surplus, a.ofReserve); repaid > 0 {
		a.ofReserve -= repaid
		a.budget.reserve.Give(&a.Client().Memory.Reserve, repaid)
		surplus -= repaid
	}
	if surplus > 0 {
		a.budget.main.Give(&a.Client().Memory.Main, surplus)
	}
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

// FitsMainPool reports whether Take would leave the reserve for small requests alone.
func (a *Account) FitsMainPool(bytes int64) bool {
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
	capacity := a.budget.Capacity()
	if need <= capacity && a.takeMain(need, capacity) {
		return nil
	}
	if need <= smallBytes {
		reserve := max(capacity/4, reserveMin)
		if a.takeReserve(need, reserve) {
			return nil
		}
		capacity += reserve
	}
	return &Error{Need: need, Free: max(0, capacity-a.budget.Held()+a.taken), Capacity: capacity, Client: a.Client()}
}

// takeMain and takeReserve raise taken to need, or report false. The caller holds the mutex.

func (a *Account) takeMain(need, capacity int64) bool {
	r := fair.Request{
		Holding: &a.Client().Memory.Main, Bytes: need - a.taken, Capacity: capacity,
		IsSmall: need <= capacity/smallShare,
	}
	if !a.budget.take(&a.budget.main, r) {
		return false
	}
	a.taken = need
	return true
}

func (a *Account) takeReserve(need, capacity int64) bool {
	r := fair.Request{
		Holding: &a.Client().Memory.Reserve, Bytes: need - a.taken, Capacity: capacity, IsSmall: need <= tinyBytes,
	}
	if !a.budget.take(&a.budget.reserve, r) {
		return false
	}
	a.ofReserve += r.Bytes
	a.taken = need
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
	a.resize(a.taken - bytes)
}

// Force charges bytes even if they are not free. It is for memory that is allocated already, and for amounts that
// something else bounds.
func (a *Account) Force(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		return
	}
	a.used += bytes
	if a.used > a.taken {
		a.resize(a.used)
	}
}

// Keep makes the account hold exactly bytes, without a reservation, even if they are not free. It is for what is
// allocated already and outlives the rest of a call.
func (a *Account) Keep(bytes int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.closed && (bytes != a.taken || bytes != a.used) {
		a.resize(bytes)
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
