package admit

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// WatchMemory is the part of the memory budget that watches use. It implements watch.Budget.
//
// Events are charged to the budget until they are sent. Watchers are long-lived, so charging them there would starve
// other calls. Like the store, they reduce the budget's capacity through the measured heap instead, and they may use up
// to the remaining capacity.
type WatchMemory struct {
	Budget   *Budget
	Events   atomic.Int64  // bytes that streams hold for events
	Watchers fair.Pool     // bytes that watchers take
	served   atomic.Uint64 // how many large charges for events have succeeded

	capacities [capacitySamples]int64 // the budget's recent capacities; only sample uses them
	peak       atomic.Int64           // the largest of these

	collecting sync.Mutex
	collectAt  time.Time // the earliest time of the next remeasure
}

const (
	// servedBytesMin is the size from which a successful charge for events shows that streams make progress. Smaller
	// ones also succeed while stalled clients hold nearly everything.
	servedBytesMin = 32 << 10
	// capacitySamples is the number of seconds over which Capacity takes the peak capacity.
	capacitySamples = 10

	// WatchStreamBytes is a stream's memory in package watch, including its uncharged events.
	WatchStreamBytes = 7 << 10
	// watcherBytes is a watcher's memory without its keys. WatcherSlotBytes is its memory in maps that never shrink.
	watcherBytes, WatcherSlotBytes = 512, 128
	// watchersBytesMin is the memory that watchers may always use, however small the budget is.
	watchersBytesMin = 4 << 20
	// largeWatcherBytes is the size from which a watcher may use only half of the limit, so that small ones still fit.
	largeWatcherBytes = 8 << 10
)

// eventsCapacity is how much of a capacity events may take. The rest is for the encoded responses, which are charged
// while the events are held: without it all streams could wait for each other.
func eventsCapacity(capacity int64) int64 { return capacity / 3 * 2 }

// Take implements watch.Budget, for streams that belong to no client.
func (m *WatchMemory) Take(bytes int64) bool { return m.For(nil).Take(bytes) }

// Give implements watch.Budget.
func (m *WatchMemory) Give(bytes int64) { m.For(nil).Give(bytes) }

// ClientWatchMemory is a WatchMemory that charges one client.
type ClientWatchMemory struct {
	*WatchMemory
	client *fair.Ledger
}

// For returns the memory for the watches of a client, which may be nil.
func (m *WatchMemory) For(client *fair.Ledger) ClientWatchMemory {
	return ClientWatchMemory{m, m.Budget.LedgerOf(client)}
}

// Take implements watch.EventBudget.
func (m ClientWatchMemory) Take(bytes int64) bool {
	events := m.Events.Add(bytes)
	capacity := m.Budget.Capacity() - events/2 // see eventsCapacity
	if !m.Budget.Take(m.client, bytes, capacity) {
		m.Events.Add(-bytes)
		return false
	}
	if bytes >= servedBytesMin {
		m.served.Add(1)
	}
	return true
}

// Give implements watch.EventBudget.
func (m ClientWatchMemory) Give(bytes int64) {
	m.Budget.Give(m.client, bytes)
	m.Events.Add(-bytes)
}

// Capacity implements watch.Budget. It uses the recent peak: a large delete lowers the capacity just when watchers read
// it, and they would be canceled for events that fit a moment later.
func (m *WatchMemory) Capacity() int64 {
	return eventsCapacity(max(m.Budget.Capacity(), m.peak.Load()))
}

// Sample records the budget's capacity. One goroutine calls it once per second.
func (m *WatchMemory) Sample() {
	copy(m.capacities[1:], m.capacities[:])
	m.capacities[0] = m.Budget.Capacity()
	m.peak.Store(slices.Max(m.capacities[:]))
}

// WatcherCost is the memory of a watcher. Its keys are kept twice.
func WatcherCost(key, end []byte) int64 { return watcherBytes + 2*int64(len(key)+len(end)) }

// AddWatcher charges for a watcher or its stream, or returns the client's error.
func (m ClientWatchMemory) AddWatcher(bytes int64) error {
	capacity := max(m.Budget.Capacity(), watchersBytesMin)
	if bytes >= largeWatcherBytes {
		capacity /= 2
	}
	if m.Watchers.Take(fair.Request{Holding: &m.client.Watchers, Bytes: bytes, Capacity: capacity}) {
		return nil
	}
	m.Budget.CountRejection(RejectedRequest, fair.Watchers, m.client)
	return etcdapi.MemoryLimitError(": watchers take %s, and this one would "+
		"exceed the %s for them: cancel watchers, use shorter keys, or raise --memory",
		budget.Text(m.Watchers.Held()), budget.Text(capacity))
}

// RemoveWatcher undoes AddWatcher.
func (m ClientWatchMemory) RemoveWatcher(bytes int64) { m.Watchers.Give(&m.client.Watchers, bytes) }

// CountRejection records that a watch has ended for lack of memory.
func (m ClientWatchMemory) CountRejection() {
	m.Budget.CountRejection(RejectedResponse, fair.Memory, m.client)
}

const (
	// stallMax is how long a stream waits for memory while no other stream gets any. While others make progress, it
	// waits for up to stallTotalMax.
	stallMax, stallTotalMax = 5 * time.Second, time.Minute
	// stallPauseMax is the longest pause between two attempts.
	stallPauseMax = 250 * time.Millisecond
)

var errWatchStalled = etcdapi.MemoryLimitError(": this member has no memory for the " +
	"next events of this watch: watch again later or at another member, or raise --memory")

// Stall is one stream's wait for memory. It is bounded, or a client could not distinguish it from keys that never
// change.
type Stall struct {
	ClientWatchMemory
	started, progressed time.Time // when the wait started, and when another stream last got memory
	seen                uint64    // WatchMemory.served at that time
}

// Next wraps Stream.Next. If retry is not nil, the stream is waiting for memory, and the caller must call Next again
// when retry fires. If the stream has waited too long, err is the client's error.
func (s *Stall) Next(stream *watch.Stream) (r watch.Response, ok bool, retry <-chan time.Time, err error) {
	r, ok = stream.Next()
	if !stream.Stalled() {
		s.started = time.Time{}
		return r, ok, nil, nil
	}
	pause, err := s.pause()
	if err != nil || ok {
		return r, err == nil, nil, err
	}
	return r, false, time.After(pause), nil
}

// pause returns how long to wait before the next attempt, or the client's error if the stream has waited too long.
func (s *Stall) pause() (time.Duration, error) {
	now := time.Now()
	if s.started.IsZero() {
		s.started, s.progressed = now, now
	}
	if served := s.served.Load(); served != s.seen {
		s.seen, s.progressed = served, now
	}
	if now.Sub(s.progressed) > collectAfter {
		s.remeasure(now)
	}
	waited := now.Sub(s.started)
	if now.Sub(s.progressed) > stallMax || waited > stallTotalMax {
		s.CountRejection()
		return 0, errWatchStalled
	}
	return budget.Retry + rand.N(1+min(waited/2, stallPauseMax)), nil
}

// remeasure runs the garbage collector, unless that was done recently. The capacity is from the last collection, which
// may have counted events that are sent by now, and streams that wait allocate nothing that would cause another one.
func (m *WatchMemory) remeasure(now time.Time) {
	if !m.collecting.TryLock() {
		return
	}
	defer m.collecting.Unlock()
	if now.After(m.collectAt) {
		m.Budget.collect()
		m.collectAt = time.Now().Add(max(collectAfter, gcPauseFactor*time.Since(now)))
	}
}
