// Package fair shares a member's resources among its clients by one rule: when a resource is short, the client that
// holds the most of it waits or is rejected first.
//
// A Ledger records what one client holds and has used. A Pool applies the rule to memory, which is charged under locks
// and so cannot block. A Queue applies it to scan slots and to writes, which wait for their turn.
package fair

import "sync/atomic"

// Holding is what a client holds of one Pool.
type Holding struct {
	held     atomic.Int64
	ofMargin atomic.Int64 // the part of held that counts in Pool.margin
}

// Load returns the bytes that the client holds.
func (h *Holding) Load() int64 { return h.held.Load() }

// Holdings are a client's parts of a resource that has a reserve for small or vital calls.
type Holdings struct{ Main, Reserve Holding }

// Total returns the sum of both parts.
func (h *Holdings) Total() int64 { return h.Main.Load() + h.Reserve.Load() }

// Ledger is what one client holds and has used. It is safe for concurrent use.
type Ledger struct {
	// These are in bytes.
	Memory   Holdings // of calls, and of the events of watches
	Streams  Holdings // the fixed cost of calls that may last for hours
	Queued   Holding  // requests that have arrived, and wait for memory
	Watchers Holding
	Leases   atomic.Int64 // those that this member has granted to it

	Scans, Admissions, Writes Flows
	// KeysPerWrite predicts how many keys the applier scans for the client's next write that has a range.
	KeysPerWrite atomic.Int64

	// These only grow, until the tracker of clients resets them.
	Requests, Bytes, ScannedKeys, Refusals atomic.Int64

	// Slots paces the client's scans. With nil they never wait.
	Slots *Slots
}

// Resource names something that all clients share.
type Resource uint8

const (
	Memory Resource = iota
	Streams
	Watchers
	Proposals
	Leases
	// No client holds these.
	Users           // with their roles and permissions
	MemoryOfOneCall // a call needs more than all calls may have
	MemoryOfProcess // the member sheds load near its limit
	Resources       // the length of an array that is indexed by Resource
)

var resourceNames = [Resources]string{
	"memory", "streams", "watchers", "proposals", "leases", "users", "memory-of-one-call", "memory-of-process",
}

// String returns the name in a member's report.
func (r Resource) String() string { return resourceNames[r] }

// Held returns the bytes of a resource that the client holds. Proposals that wait count too.
func (l *Ledger) Held(r Resource) int64 {
	switch r {
	case Memory:
		return l.Memory.Total()
	case Streams:
		return l.Streams.Total()
	case Watchers:
		return l.Watchers.Load()
	case Leases:
		return l.Leases.Load()
	case Proposals:
		return l.Writes.total.Load()
	}
	return 0
}

// HoldsNothing reports whether the ledger can be dropped.
func (l *Ledger) HoldsNothing() bool {
	for r := range Resources {
		if l.Held(r) != 0 {
			return false
		}
	}
	return true
}
