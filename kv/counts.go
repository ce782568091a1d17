package kv

import (
	"sync/atomic"
	"time"
)

// Counts is what a store holds, and what it has done since it was made.
type Counts struct {
	Keys, Leases int

	// Ranges, Puts and Deletes are operations, including those of transactions. Txns are the transactions with
	// more than one operation. Each key that is deleted with its lease counts as a delete.
	Ranges, Puts, Deletes, Txns uint64
	PutBytes                    uint64 // keys and values
}

// counters are the part of Counts that is not in the state. Reads count too, each in its own goroutine.
type counters struct {
	ranges, puts, deletes, txns, putBytes atomic.Uint64
}

// Counts returns the counts as they are now.
func (s *Store) Counts() Counts {
	c := Counts{
		Ranges: s.counters.ranges.Load(), Puts: s.counters.puts.Load(), Deletes: s.counters.deletes.Load(),
		Txns: s.counters.txns.Load(), PutBytes: s.counters.putBytes.Load(),
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	c.Keys, c.Leases = s.shownKeys, s.shownLeases().byGrant.Len()
	return c
}

// Observe has f called with each command that is applied, the error with which it was rejected, and how long it
// took. It is set before the store is given to a node. f must not block or call the store, and keeps nothing of
// the command.
func (s *Store) Observe(f func(c Command, rejection error, took time.Duration)) { s.observer = f }

// observe reports a command to the observer. The times are counted from began, the start of the batch. The command
// before this one ended at previous, and this one ends at the time that observe returns. So the clock is read once for
// each command, and only the monotonic clock: time.Now would read the wall clock too. The clock decides nothing here.
func (s *Store) observe(c Command, rejection error, began time.Time, previous time.Duration) time.Duration {
	ended := time.Since(began)
	s.observer(c, rejection, ended-previous)
	return ended
}
