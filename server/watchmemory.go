package server

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/watch"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// watchMemory is the part of the memory budget that watches use. It implements watch.Budget.
//
// Events are charged to the budget until they are sent. Watchers last, so they would starve other calls there. Like the
// store they reduce the budget's capacity instead, through the measured heap, and they may take as much as that leaves.
type watchMemory struct {
	budget   *budget
	events   atomic.Int64  // bytes that streams hold for events
	watchers atomic.Int64  // bytes that watchers take
	served   atomic.Uint64 // how many large charges for events have succeeded

	rooms [roomSamples]int64 // the budget's recent capacities; only sample uses them
	peak  atomic.Int64       // the largest of these

	collecting sync.Mutex
	collectAt  time.Time // the earliest time of the next remeasure
}

const (
	// servedBytesMin is from which size on a charge for events shows that streams take turns. Smaller ones also succeed
	// while clients that do not read hold nearly everything.
	servedBytesMin = 32 << 10
	// roomSamples is for how many seconds a capacity counts in Room.
	roomSamples = 10

	// watchStreamBytes is what a stream takes in package watch, with the events that it has without a charge.
	watchStreamBytes = 6 << 10
	// watcherBytes is what a watcher takes without its keys. watcherSlotBytes are in maps that never shrink.
	watcherBytes, watcherSlotBytes = 512, 128
	// watchersBytesMin is how much watchers may take, however small the budget is.
	watchersBytesMin = 4 << 20
	// largeWatcherBytes is from which size on a watcher gets only half of that room, so that small ones still fit.
	largeWatcherBytes = 8 << 10
)

// eventsRoom is how much of a capacity events may take. The rest is for the encoded responses, which are charged while
// the events are held: without it all streams could wait for each other.
func eventsRoom(room int64) int64 { return room / 3 * 2 }

// Take implements watch.Budget.
func (m *watchMemory) Take(bytes int64) bool {
	// Half as much as all events take stays free: see eventsRoom.
	if events := m.events.Add(bytes); !m.budget.TakeWithin(bytes, m.budget.Room()-events/2) {
		m.events.Add(-bytes)
		return false
	}
	if bytes >= servedBytesMin {
		m.served.Add(1)
	}
	return true
}

// Give implements watch.Budget.
func (m *watchMemory) Give(bytes int64) {
	m.budget.Give(bytes)
	m.events.Add(-bytes)
}

// Room implements watch.Budget. It is the recent peak: a large delete lowers the capacity just when watchers read it,
// and they would be ended for events that fit a moment later.
func (m *watchMemory) Room() int64 { return eventsRoom(max(m.budget.Room(), m.peak.Load())) }

// sample records the budget's capacity. One goroutine calls it once per second.
func (m *watchMemory) sample() {
	copy(m.rooms[1:], m.rooms[:])
	m.rooms[0] = m.budget.Room()
	m.peak.Store(slices.Max(m.rooms[:]))
}

// watcherCost is the memory of a watcher. With authentication on, its keys are kept twice.
func watcherCost(key, end []byte) int64 { return watcherBytes + 2*int64(len(key)+len(end)) }

// addWatcher charges for a watcher or its stream, or returns the client's error.
func (m *watchMemory) addWatcher(bytes int64) error {
	room := max(m.budget.Room(), watchersBytesMin)
	if bytes >= largeWatcherBytes {
		room /= 2
	}
	if held := m.watchers.Add(bytes); held > room {
		m.watchers.Add(-bytes)
		m.budget.refused[refusedRequest].Add(1)
		return status.Errorf(codes.ResourceExhausted, "balsa: memory limit: watchers take %s, and this one would "+
			"exceed the %s for them: cancel watchers, use shorter keys, or raise --memory",
			memory.Text(held-bytes), memory.Text(room))
	}
	return nil
}

func (m *watchMemory) removeWatcher(bytes int64) { m.watchers.Add(-bytes) }

const (
	// stallMax is how long a stream waits for memory while no other stream gets any. While streams take turns, it waits
	// for stallTurnsMax.
	stallMax, stallTurnsMax = 5 * time.Second, time.Minute
	// stallPauseMax is the longest pause between two attempts.
	stallPauseMax = 250 * time.Millisecond
)

var errWatchStalled = status.Error(codes.ResourceExhausted, "balsa: memory limit: this member has no memory for the "+
	"next events of this watch: watch again later or at another member, or raise --memory")

// stall is one stream's wait for memory. It is bounded, or a client could not tell it from keys that never change.
type stall struct {
	*watchMemory
	began, moved time.Time // when the wait began, and when another stream was last seen to get memory
	seen         uint64    // watchMemory.served at that time
}

// next is Stream.Next. If again is not nil, the stream waits for memory, and the caller calls next again when that
// fires. If the stream has waited too long, the error is the client's.
func (s *stall) next(stream *watch.Stream) (r watch.Response, ok bool, again <-chan time.Time, err error) {
	r, ok = stream.Next()
	if !stream.Stalled() {
		s.began = time.Time{}
		return r, ok, nil, nil
	}
	pause, err := s.pause()
	if err != nil || ok {
		return r, err == nil, nil, err
	}
	return r, false, time.After(pause), nil
}

// pause returns how long to wait before the next attempt, or the client's error if the stream has waited too long.
func (s *stall) pause() (time.Duration, error) {
	now := time.Now()
	if s.began.IsZero() {
		s.began, s.moved = now, now
	}
	if served := s.served.Load(); served != s.seen {
		s.seen, s.moved = served, now
	}
	if now.Sub(s.moved) > collectAfter {
		s.remeasure(now)
	}
	waited := now.Sub(s.began)
	if now.Sub(s.moved) > stallMax || waited > stallTurnsMax {
		s.budget.refused[refusedAnswer].Add(1)
		return 0, errWatchStalled
	}
	return memory.Retry + rand.N(1+min(waited/2, stallPauseMax)), nil
}

// remeasure runs the garbage collector, unless that was done recently. The capacity is from the last collection, which
// may have counted events that are sent by now, and streams that wait allocate nothing that would cause another one.
func (m *watchMemory) remeasure(now time.Time) {
	if !m.collecting.TryLock() {
		return
	}
	defer m.collecting.Unlock()
	if now.After(m.collectAt) {
		m.budget.collect()
		m.collectAt = time.Now().Add(max(collectAfter, collectShare*time.Since(now)))
	}
}

// beginWait is begin for a call that reads and watches by turns, as those of locks and elections do. Its context has an
// account of its own, which queues.Watch empties, while the request stays charged to the call's.
func (s *queues) beginWait(ctx context.Context) (_ context.Context, done func(), err error) {
	account := &memory.Account{}
	account.Open(&s.budget.Budget)
	ctx, end, err := s.begin(memory.With(ctx, account))
	return ctx, func() { end(); account.Close() }, err
}

// isMemoryError reports whether a call has failed for the memory limit, which etcd does not have.
func isMemoryError(err error) bool {
	return shortOfMemory(err) || strings.HasPrefix(status.Convert(err).Message(), "balsa: memory limit")
}
