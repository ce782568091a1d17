package watch

import (
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/pause"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// These tests change the hub while a function waits for its lock. The function must act on the state after the wait.

// applyLocked is a write by the goroutine that holds the hub's lock.
func applyLocked(h *Hub, key, value string) {
	apply(h.history.(*kv.Store), put(key, value))
	h.advance()
}

// TestLoadEndsBeforeTheSubscription: nothing would wake a stream that subscribes to a load that has ended.
func TestLoadEndsBeforeTheSubscription(t *testing.T) {
	for _, want := range []loadState{loadDone, loadFailed} {
		s, _, write := onSlowDisk(t, "a")
		write("a", "1")
		l, got := s.hub.tail.events[0].load, loadPending
		pause.AtLock(t, &s.hub.mu, func() { got = s.subscribe(l) }, func() { l.state.Store(want) })
		if got != want || len(l.waiters) > 0 {
			t.Errorf("got the state %d and %d waiters, want the state %d", got, len(l.waiters), want)
		}
	}
}

// TestSubscriptionBeforeTheLoadEnds: the load has read its values, and has yet to publish that.
func TestSubscriptionBeforeTheLoadEnds(t *testing.T) {
	s, disk, write := onSlowDisk(t, "a")
	write("a", "1")
	<-s.Wake()
	l := s.hub.tail.events[0].load
	pause.AtLock(t, &s.hub.mu, disk.runAll, func() {
		if l.state.Load() != loadPending {
			t.Error("the state changes without the lock")
		}
		l.waiters = map[*Stream]struct{}{s: {}}
	})
	if len(s.Wake()) == 0 || !s.mayResume.Load() {
		t.Error("the stream is not woken")
	}
}

// TestLoadIsQueuedBehindOneThatEnds: the loaders run all that is queued, also after a failure.
func TestLoadIsQueuedBehindOneThatEnds(t *testing.T) {
	for _, fails := range []bool{false, true} {
		s, disk, write := onSlowDisk(t, "a")
		for range loadersMax {
			write("a", "1")
		}
		reads := 0
		disk.fails = func() bool { reads++; return fails }
		pause.AtLock(t, &s.hub.mu, func() { disk.run(0) }, func() {
			applyLocked(s.hub, "a", "2")
			applyLocked(s.hub, "a", "3")
		})
		if reads != 3 {
			t.Errorf("the first loader has run %d loads", reads)
		}
		expectAllEvents(t, s, disk, 2)
	}
}

// expectAllEvents receives the events after a revision, and expects the hub to hold nothing afterwards.
func expectAllEvents(t *testing.T, s *Stream, disk *slowDisk, seen int64) {
	t.Helper()
	for seen = readConsecutive(t, s, seen); len(disk.tasks) > 0; {
		disk.runAll()
		seen = readConsecutive(t, s, seen)
	}
	h := s.hub
	if seen != h.notified || disk.pins != 0 || h.loadingBytes != 0 || len(h.queues) != 0 {
		t.Errorf("the events end at revision %d of %d, with %d pins, %d loading bytes and %d queues",
			seen, h.notified, disk.pins, h.loadingBytes, len(h.queues))
	}
}

// startReplay returns a stream whose watcher 0 waits for a background read, which takes the hub's lock only at its end.
func startReplay(t *testing.T) (*Stream, *slowDisk, *fakeBudget) {
	s, disk, write := onSlowDisk(t)
	budget := &fakeBudget{all: 1 << 30, left: 1 << 30}
	s.hub.SetBudget(budget)
	write("a", strings.Repeat("x", 100<<10))
	apply(s.hub.history.(*kv.Store), compact(2)) // such a read bypasses the shared windows
	create(t, s, Request{Key: []byte("a"), Start: 2})
	drain(t, s)
	return s, disk, budget
}

// TestReadAndCancelRace: whichever gets the lock second returns the read's memory.
func TestReadAndCancelRace(t *testing.T) {
	for name, race := range map[string]func(*Stream, *slowDisk, *storeRead){
		"the read is second": func(s *Stream, disk *slowDisk, r *storeRead) {
			pause.AtLock(t, &s.hub.mu, disk.runAll, func() { r.isAbandoned = true })
		},
		"the cancellation is second": func(s *Stream, disk *slowDisk, r *storeRead) {
			disk.runAll()
			r.isDone = false
			pause.AtLock(t, &s.hub.mu, func() { s.abandonRead(r.only) }, func() { r.isDone = true })
		},
	} {
		s, disk, budget := startReplay(t)
		race(s, disk, s.reading)
		if budget.left != budget.all || len(disk.tasks) > 0 {
			t.Errorf("%s: the budget is %+v", name, budget)
		}
	}
}

func TestReadEndsBeforeItIsTaken(t *testing.T) {
	s, _, _ := startReplay(t)
	var taken *storeRead
	r := s.reading
	pause.AtLock(t, &s.hub.mu, func() { taken = s.takeRead() }, func() { r.isDone = true })
	if taken != r {
		t.Error("the stream does not take the read")
	}
}

// TestWriteAtTheFirstLock: a write that the tail keeps or evicts, while each step of a stream waits for the lock.
func TestWriteAtTheFirstLock(t *testing.T) {
	for name, step := range map[string]func(s *Stream, w *watcher){
		"read synced": func(s *Stream, _ *watcher) { s.readSynced() },
		"rewind":      func(s *Stream, w *watcher) { s.rewind(w, 3) },
		"progress":    func(s *Stream, _ *watcher) { s.Tick(); s.queueProgress() },
		"create":      func(s *Stream, _ *watcher) { s.Create(Request{Key: []byte("other")}) },
	} {
		for _, bytes := range []int{1, 5000} {
			t.Run(name, func(t *testing.T) {
				s, disk, write := onSlowDisk(t, "cached")
				s.hub.tail.max, s.watchers[0].progress = 2000, true
				write("cached", "1")
				pause.AtLock(t, &s.hub.mu, func() { step(s, s.watchers[0]) }, func() {
					applyLocked(s.hub, "cached", strings.Repeat("x", bytes))
				})
				expectAllEvents(t, s, disk, 2)
			})
		}
	}
}

// TestWriteBeforeTheCursorMoves: the stream has read revision 3 from the tail.
func TestWriteBeforeTheCursorMoves(t *testing.T) {
	for _, isEvicted := range []bool{false, true} {
		s, disk, write := onSlowDisk(t, "cached")
		write("cached", "1")
		hasMoved, seen := false, int64(2)
		pause.AtLock(t, &s.hub.mu, func() { hasMoved = s.moveCursor(3) }, func() {
			if isEvicted {
				s.hub.tail.max = 1
			}
			applyLocked(s.hub, "cached", "2")
		})
		if hasMoved {
			seen = 3
		}
		if hasMoved == isEvicted {
			t.Errorf("evicted: %v; the cursor has moved: %v", isEvicted, hasMoved)
		}
		expectAllEvents(t, s, disk, seen)
	}
}

// TestWriteBeforeAWatcherSyncs: the watcher has read the store up to revision 2. The tail keeps or loses revision 3.
func TestWriteBeforeAWatcherSyncs(t *testing.T) {
	catchUp := func(s *Stream, w *watcher) { s.catchUp(w) }
	for _, step := range []func(*Stream, *watcher){(*Stream).syncIfCaughtUp, catchUp} {
		for _, tailBytes := range []int{1, 1000} {
			s, disk, write := onSlowDisk(t)
			write("a", "1")
			w := s.watchers[create(t, s, Request{Key: []byte("a"), Start: 2})]
			w.next, s.hub.tail.max = 3, tailBytes
			pause.AtLock(t, &s.hub.mu, func() { step(s, w) }, func() { applyLocked(s.hub, "a", "2") })
			expectAllEvents(t, s, disk, 2)
		}
	}
}

// TestStreamsSubscribeAtOnce: the second keeps the first among the waiters.
func TestStreamsSubscribeAtOnce(t *testing.T) {
	s, _, write := onSlowDisk(t, "a")
	write("a", "1")
	l, other := s.hub.tail.events[0].load, s.hub.NewStream(1<<20)
	pause.AtLock(t, &s.hub.mu, func() { s.subscribe(l) }, func() { l.waiters = map[*Stream]struct{}{other: {}} })
	if len(l.waiters) != 2 {
		t.Errorf("the load has %d waiters", len(l.waiters))
	}
}

// TestLoadersEndAtOnce: a loader that stayed counted would never run the loads that queue behind it.
func TestLoadersEndAtOnce(t *testing.T) {
	s, disk, write := onSlowDisk(t, "a")
	write("a", "1")
	q := s.hub.queues[s.watchers[0].keyRange]
	q.loaders++
	pause.AtLock(t, &s.hub.mu, disk.runAll, func() { q.loaders-- })
	expectAllEvents(t, s, disk, 2)
}

// TestRewindDuringAnEviction of another watcher, which must not be forgotten.
func TestRewindDuringAnEviction(t *testing.T) {
	for _, isSameRange := range []bool{false, true} {
		s, disk, write := onSlowDisk(t, "cached")
		create(t, s, Request{Key: []byte("cached"), Previous: isSameRange})
		write("cached", "1")
		drain(t, s)
		s.hub.tail.max = 1
		pause.AtLock(t, &s.hub.mu, func() { s.rewind(s.watchers[0], 3) }, func() { applyLocked(s.hub, "cached", "2") })
		write("cached", "3")
		expect(t, "events", []string{allEventCounts(s, disk)}, "map[0:3 1:2]")
	}
}

// allEventCounts is eventCounts until the disk has nothing left to read.
func allEventCounts(s *Stream, disk *slowDisk) string {
	got := map[int64]int{}
	for isBusy := true; isBusy; isBusy = len(disk.tasks) > 0 {
		disk.runAll()
		for r, ok := s.Next(); ok; r, ok = s.Next() {
			got[r.ID] += len(r.Events)
		}
	}
	return fmt.Sprint(got)
}

// TestProgressAfterAWriteAtTheLock must not pass that write.
func TestProgressAfterAWriteAtTheLock(t *testing.T) {
	s, _, _ := onSlowDisk(t, "cached")
	var got int64
	pause.AtLock(t, &s.hub.mu, func() { got = s.syncedRevision() }, func() { applyLocked(s.hub, "cached", "1") })
	if got != 2 {
		t.Errorf("got revision %d", got)
	}
}
