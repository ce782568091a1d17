package fair

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"
)

const (
	// FreeKeys is how many keys a call scans before it needs a slot, so that a small range never waits.
	FreeKeys = 512
	// StepKeys is how many keys a call scans in one turn: a millisecond or two.
	StepKeys = 4096
	// contendedFor is how long other work keeps the scans to half of the CPUs.
	contendedFor = 5 * time.Second
)

// Slots limits the CPUs that long scans use, so that other calls do not wait for one. It is safe for concurrent use.
type Slots struct {
	queue    Queue // its capacity is the number of CPUs
	revision func() int64

	hadOtherCall atomic.Bool // since the last isContended
	lastRevision atomic.Int64
	lastOtherAt  atomic.Int64 // in Unix nanoseconds
}

// NewSlots returns the slots of a store. A change of its revision shows that clients write, perhaps at other members.
func NewSlots(revision func() int64) *Slots {
	s := &Slots{revision: revision}
	s.queue.SetCapacity(int64(runtime.GOMAXPROCS(0)))
	return s
}

// NoteOtherCall records a call that has needed no slot.
func (s *Slots) NoteOtherCall() {
	if !s.hadOtherCall.Load() { // a store by every call would be slow
		s.hadOtherCall.Store(true)
	}
}

// isContended reports whether the member has had any work but scans recently.
func (s *Slots) isContended() bool {
	now := time.Now().UnixNano()
	revision := s.revision()
	hadWrite := s.lastRevision.Swap(revision) != revision
	hadOtherCall := s.hadOtherCall.Swap(false)
	if hadWrite || hadOtherCall {
		s.lastOtherAt.Store(now)
	}
	return now-s.lastOtherAt.Load() < int64(contendedFor)
}

// Scan holds a slot for one call. One goroutine at a time may use it.
type Scan struct {
	Client *Ledger // with nil, the scan never waits
	// Sends is set if another goroutine sends the keys meanwhile, and needs as much CPU for that.
	Sends bool

	slot Ticket // zero while it has none
}

// Next gives up the slot, and waits for the next turn. keys is how many the call has scanned so far. It fails with the
// error of ctx.
func (s *Scan) Next(ctx context.Context, keys int64) error {
	s.End()
	if s.Client == nil || s.Client.Slots == nil {
		return ctx.Err()
	}
	slots := s.Client.Slots
	t := Ticket{Flows: &s.Client.Scans, Class: ClassOf(keys, StepKeys), Size: 1}
	if s.Sends || slots.isContended() {
		t.Size = 2 // it keeps another CPU free
	}
	if _, err := slots.queue.Acquire(ctx, t); err != nil {
		return err
	}
	s.slot = t
	return ctx.Err()
}

// End gives up the slot, if the scan has one.
func (s *Scan) End() {
	if s.slot.Flows != nil {
		s.Client.Slots.queue.Release(s.slot)
		s.slot = Ticket{}
	}
}
