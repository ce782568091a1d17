package kv

import (
	"sync/atomic"
	"time"
)

// Counts is the number of keys and leases in a store, and of the operations since the Store was created.
type Counts struct {
	Keys, Leases int

	// Ranges, Puts and Deletes are operations, including those of transactions. Txns are the transactions with
	// more than one operation. Each key that is deleted with its lease counts as a delete.
	Ranges, Puts, Deletes, Txns uint64
	PutBytes                    uint64 // keys and values
}

// counters are the operation counts of Counts. They are atomic because concurrent reads update them too.
type counters struct {
	ranges, puts, deletes, txns, putBytes atomic.Uint64
}

// Counts returns the current counts.
func (s *Store) Counts() Counts {
	c := Counts{
		Ranges: s.counters.ranges.Load(), Puts: s.counters.puts.Load(), Deletes: s.counters.deletes.Load(),
		Txns: s.counters.txns.Load(), PutBytes: s.counters.putBytes.Load(),
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	c.Keys, c.Leases = s.visibleKeys, s.visibleLeases().byGrant.Len()
	return c
}

// Observe registers f to be called with each applied command, the error with which it was rejected, if any, and its
// duration. Call it before the store is passed to a node. f must not block, call the store, or retain the command.
func (s *Store) Observe(f func(c Command, rejection error, took time.Duration)) { s.observer = f }

// observe reports a command to the observer, and returns the time at which the command finished. That time and
// previous, the finish time of the preceding command, are relative to start, the start of the batch. So each command
// costs one read of the monotonic clock; time.Now would read the wall clock too. The clock never affects the state.
func (s *Store) observe(c Command, rejection error, start time.Time, previous time.Duration) time.Duration {
	finished := time.Since(start)
	s.observer(c, rejection, finished-previous)
	return finished
}
