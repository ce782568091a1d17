package budget

import (
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// Streams is the budget for the fixed cost of calls that may last for hours. In a Budget they would starve other calls.
// A quarter is reserved for vital calls, so that a flood of others expires no lease and fails no probe. It is safe for
// concurrent use.
type Streams struct {
	capacity      atomic.Int64
	main, reserve fair.Pool
}

// SetCapacity sets the capacity in bytes. It may be less than what is held.
func (s *Streams) SetCapacity(bytes int64) { s.capacity.Store(bytes) }

// Held returns the number of bytes acquired.
func (s *Streams) Held() int64 { return s.main.Held() + s.reserve.Held() }

// Stream is the fixed cost of one call. The zero value holds nothing.
type Stream struct {
	pool    *fair.Pool
	holding *fair.Holding
	bytes   int64
}

// Take acquires the fixed cost of a client's call, or fails with an *Error.
func (s *Streams) Take(client *fair.Ledger, bytes int64, isVital bool) (Stream, error) {
	reserved := s.capacity.Load() / 4
	capacity := s.capacity.Load() - reserved
	own := &client.Streams
	if s.main.Take(fair.Request{Holding: &own.Main, Bytes: bytes, Capacity: capacity}) {
		return Stream{&s.main, &own.Main, bytes}, nil
	}
	if isVital && s.reserve.Take(fair.Request{Holding: &own.Reserve, Bytes: bytes, Capacity: reserved}) {
		return Stream{&s.reserve, &own.Reserve, bytes}, nil
	}
	return Stream{}, &Error{
		Need: bytes, Free: max(0, capacity-s.main.Held()), Capacity: capacity, Resource: fair.Streams, Client: client,
	}
}

// IsHeld reports whether Take has returned the stream, and Release has not been called.
func (s *Stream) IsHeld() bool { return s.pool != nil }

// Release is idempotent.
func (s *Stream) Release() {
	if s.IsHeld() {
		s.pool.Give(s.holding, s.bytes)
		*s = Stream{}
	}
}
