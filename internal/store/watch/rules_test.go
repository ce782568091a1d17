package watch

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/internal/base/semaphore"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestServersHub: a server takes a stream for idle if it is not woken and not reading, up to the notified revision.
func TestServersHub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := teststore.New(t)
		hub := NewHub(store)
		hub.ReadInBackground()
		s := hub.NewStream(1 << 20)
		apply(store, put("a", "1"))
		create(t, s, Request{Key: []byte("a"), Start: 1})
		for range cap(hub.readers) {
			hub.readers.Acquire(nil)
		}
		expect(t, "while the disk stalls", drain(t, s))
		wasReading := s.IsReading()
		hub.readers.Release()
		<-s.Wake()
		expect(t, "afterwards", drain(t, s), "0 @2; PUT a=1/0 2-2 v1")
		apply(store, put("a", "2"), put("other", ""))
		hub.Advance()
		if !wasReading || s.IsReading() || hub.Notified() != 4 {
			t.Errorf("reading: %v, and then %v; notified: %d", wasReading, s.IsReading(), hub.Notified())
		}
		expect(t, "from the tail", drain(t, s), "0 @3; PUT a=2/0 2-3 v2")
	})
	s, _, write := onSlowDisk(t, "a")
	write("a", "1")
	if drain(t, s); !s.IsReading() {
		t.Error("a stream that waits for a load is not reading")
	}
}

// TestTick notifies a watcher only if it wants that, has been idle since the last tick, and has all it asked for.
func TestTick(t *testing.T) {
	s, disk, write := onSlowDisk(t)
	write("loaded", "0")
	for _, r := range []Request{
		{ID: 10, Key: []byte("idle"), Progress: true},
		{ID: 11, Key: []byte("idle")},
		{ID: 12, Key: []byte("busy"), Progress: true},
		{ID: 13, Key: []byte("loaded"), Progress: true, Previous: true},
		{ID: 1, Key: []byte("idle"), Progress: true, Start: 5},
	} {
		create(t, s, r)
	}
	tick := func() []string {
		drain(t, s)
		s.Tick()
		return drain(t, s)
	}
	write("busy", "1")
	write("loaded", "1")
	expect(t, "the first tick", tick(), "10 @4")
	expect(t, "the second tick", tick(), "10 @4", "12 @4")
	disk.runAll()
	write("other", "1")
	expect(t, "the third tick", tick(), "1 @5", "10 @5", "12 @5")
}

// TestProgressAfterARestore must not pass the events that the restore has brought, nor those still in the tail.
func TestProgressAfterARestore(t *testing.T) {
	for _, hasUnread := range []bool{false, true} {
		store, ahead := teststore.New(t), teststore.New(t)
		s := NewHub(store).NewStream(1 << 20)
		create(t, s, Request{Key: []byte("a"), Progress: true})
		if hasUnread {
			apply(store, put("a", "1"))
			s.hub.Advance()
		}
		apply(ahead, put("a", "1"), put("a", "2"), put("a", "3"), put("a", "4"), compact(3))
		if err := store.Restore(strings.NewReader(string(snapshot(t, ahead)))); err != nil {
			t.Fatal(err)
		}
		s.hub.Advance()
		s.Tick()
		got := drain(t, s)
		if got[0] == "0 @1" || got[0] == "0 @2" && !hasUnread {
			got = got[1:]
		}
		if len(got) != 1 || got[0] != "0 compacted at 3" && !strings.Contains(got[0], "PUT a=1") {
			t.Errorf("got %q", got)
		}
	}
}

// TestLoadsOfALargeRevision: each load has several values. One that fails stops none of the others.
func TestLoadsOfALargeRevision(t *testing.T) {
	const keys = 3*loadersMax + 1
	for failing := range loadersMax {
		s, disk, _ := onSlowDisk(t)
		putAll := func(value string) {
			var puts []kv.Op
			for i := range keys {
				puts = append(puts, kv.Op{Put: put(fmt.Sprint("k", 10+i), value).Put})
			}
			apply(s.hub.history.(*kv.Store), kv.Command{Txn: &kv.TxnRequest{Success: puts}})
			s.hub.Advance()
		}
		putAll("old")
		create(t, s, Request{Key: []byte("k"), RangeEnd: []byte("l"), Previous: true})
		putAll("new")
		if want := keys * (eventBytes + len("k10") + len("old")); s.hub.loadingBytes != want {
			t.Fatalf("%d bytes are being loaded, want %d", s.hub.loadingBytes, want)
		}
		loads := 0
		disk.fails = func() bool { loads++; return loads == failing }
		got := drain(t, s)
		for len(disk.tasks) > 0 {
			disk.run(len(disk.tasks) - 1)
			got = append(got, drain(t, s)...)
		}
		if len(got) != 1 || strings.Count(got[0], "=old") != keys || disk.pins != 0 {
			t.Fatalf("load %d fails: got %q, with %d pins", failing, got, disk.pins)
		}
	}
}

// TestLoadLimits: a load is skipped above the tail's size if its range has a backlog, and otherwise above twice that.
func TestLoadLimits(t *testing.T) {
	const limit = 100 << 10
	for _, loading := range []int{limit, limit + 1, 2 * limit, 2*limit + 1} {
		for _, backlog := range []int{0, loadersMax - 1, loadersMax} {
			s, disk, write := onSlowDisk(t, "a")
			for range backlog {
				write("a", "1")
			}
			others := loading - s.hub.loadingBytes
			s.hub.tail.max, s.hub.loadingBytes = limit, loading
			write("a", "1")
			isSkipped := s.hub.tail.events[backlog].load.state.Load() == loadFailed
			if isSkipped != (loading > 2*limit || loading > limit && backlog == loadersMax) {
				t.Errorf("with %d bytes and %d loaders, skipped is %v", loading, backlog, isSkipped)
			}
			s.hub.loadingBytes -= others
			expectAllEvents(t, s, disk, 2)
		}
	}
}

// TestFirstLoadOfARangeHasItsOwnSlots, or the backlogs of busy ranges would delay it.
func TestFirstLoadOfARangeHasItsOwnSlots(t *testing.T) {
	s, disk, write := onSlowDisk(t, "a")
	var got []string
	disk.fails = func() bool {
		got = append(got, fmt.Sprint(len(s.hub.firstLoads), len(s.hub.extraLoads)))
		return false
	}
	write("a", "1")
	write("a", "2")
	disk.runAll()
	expect(t, "the first and the extra slots in use", got, "1 0", "0 1")
}

// TestLoadIsQueuedForTheNarrowestRange of those that want the previous value, in any order of their creation.
func TestLoadIsQueuedForTheNarrowestRange(t *testing.T) {
	nested := []Request{
		{Key: []byte("m")}, {Key: []byte("m"), RangeEnd: []byte("n")}, {Key: []byte("m"), RangeEnd: []byte("x")},
		{Key: []byte("m"), RangeEnd: []byte{0}}, {Key: []byte("a"), RangeEnd: []byte{0}},
	}
	for i := range nested {
		for j := range nested {
			a, _ := nested[i].selection()
			b, _ := nested[j].selection()
			if i != j && a.isNarrower(&b.keyRange) != (i < j) {
				t.Errorf("%+v is narrower than %+v: %v", a, b, i > j)
			}
			s, _, write := onSlowDisk(t)
			write("m", "0")
			create(t, s, nested[0])
			for _, r := range []Request{nested[i], nested[j]} {
				r.Previous = true
				create(t, s, r)
			}
			write("m", "1")
			if want, _ := nested[min(i, j)].selection(); s.hub.queues[want.keyRange] == nil {
				t.Errorf("%+v and %+v: the queues are %v", a, b, s.hub.queues)
			}
		}
	}
}

// TestDeferralLimits: a watcher reads the store only if it is behind, and its stream has deferred two windows that the
// budget cannot spare.
func TestDeferralLimits(t *testing.T) {
	for _, test := range []struct {
		windowBytes int
		capacity    int64
		wantSlow    int
	}{{1 << 20, 1, 0}, {1, 1 << 30, 0}, {1, 1, 2}} {
		s, disk, write := onSlowDisk(t, "a", "b", "c", "cached")
		s.hub.SetBudget(&fakeBudget{all: test.capacity, left: 1 << 30})
		s.hub.window.bytes, s.hub.window.matches, s.hub.floors.unclaimed = test.windowBytes, 10, 0
		for _, key := range []string{"a", "b", "a", "b", "c"} {
			write(key, "1")
			drain(t, s)
		}
		write("cached", "1")
		if got := eventCounts(s); got != "map[3:1]" || s.hub.Stats().Slow != test.wantSlow {
			t.Errorf("%+v: got %s, with %+v", test, got, s.hub.Stats())
		}
		expect(t, "afterwards", []string{allEventCounts(s, disk)}, "map[0:2 1:2 2:1]")
	}
}

// TestWindowLimits: each limit alone ends a read, and a background read has more bytes.
func TestWindowLimits(t *testing.T) {
	const unlimited = 1 << 20
	bytes := encodedBytes(&kv.Event{Key: "a", Now: kv.Version{CreateRevision: 2, ModRevision: 2, Version: 1}}, false)
	for _, test := range []struct {
		window
		key          string
		inBackground bool
		want         int64 // revisions
	}{
		{window{3, 5, unlimited}, "a", false, 5},
		{window{3, 5, unlimited}, "other", false, 3},
		{window{3, unlimited, 2 * bytes}, "a", false, 2},
		{window{3, unlimited, 2 * bytes}, "a", true, 2 * backgroundWindows},
	} {
		store := teststore.New(t)
		for range 20 {
			apply(store, put("a", ""))
		}
		hub := NewHub(allKeys{store})
		hub.window = test.window
		s := hub.NewStream(1 << 20)
		w := s.watchers[create(t, s, Request{Key: []byte(test.key), Start: 2})]
		r := windowRead{account: &s.account, only: w, to: 21}
		if test.inBackground {
			r.abandoned = make(chan struct{})
		}
		if err := r.readStore(2); err != nil || r.to-1 != test.want {
			t.Errorf("%+v: read %d revisions: %v", test, r.to-1, err)
		}
	}
}

func TestLimitsFollowTheBudget(t *testing.T) {
	for _, test := range []struct {
		capacity      int64
		tail, readers int
	}{
		{1, int(floorsDefault.tail), readersMin}, {2 << 20, 512 << 10, readersMin},
		{8 * readerBytes, tailBytesMax, 8}, {1 << 40, tailBytesMax, readersMax},
	} {
		hub := NewHub(teststore.New(t))
		hub.SetBudget(nil)
		hub.SetBudget(&fakeBudget{all: test.capacity})
		if hub.Advance(); hub.tail.max != test.tail || cap(hub.readers) != test.readers {
			t.Errorf("%+v: got a tail of %d bytes and %d readers", test, hub.tail.max, cap(hub.readers))
		}
	}
}

// TestCancelAbandonsOnlyItsOwnRead, wherever that waits. Otherwise short-lived watchers would starve a replay.
func TestCancelAbandonsOnlyItsOwnRead(t *testing.T) {
	for name, busy := range map[string]func(*Hub) []semaphore.Semaphore{
		"the readers":    func(h *Hub) []semaphore.Semaphore { return []semaphore.Semaphore{h.readers} },
		"the fill locks": func(h *Hub) []semaphore.Semaphore { return h.shared.fillLocks[:] },
	} {
		synctest.Test(t, func(t *testing.T) {
			s, disk, _ := onSlowDisk(t, "a")
			slots := busy(s.hub)
			for _, slot := range slots {
				for range cap(slot) {
					slot.Acquire(nil)
				}
			}
			replay := create(t, s, Request{Key: []byte("a"), Start: 1})
			drain(t, s)
			r := s.reading
			go disk.runAll()
			synctest.Wait()
			if s.Cancel(0); s.reading != r {
				t.Errorf("%s: the read is abandoned with another watcher", name)
			}
			s.Cancel(replay)
			synctest.Wait()
			isReleased := func(slot semaphore.Semaphore) bool { return len(slot) < cap(slot) }
			if r.err != errAbandoned || slices.ContainsFunc(slots, isReleased) || len(s.hub.shared.all) > 0 {
				t.Errorf("%s: the read ends with %v", name, r.err)
			}
		})
	}
}

// allKeys also visits the keys outside a watcher's range, as a store may.
type allKeys struct{ *kv.Store }

func (s allKeys) EventsIn(_, _ string, from, to int64, previous kv.Previous, visit func(*kv.Event) bool) error {
	return s.Store.EventsIn("", "", from, to, previous, visit)
}

// brokenHistory fails the reads that start at a revision.
type brokenHistory struct {
	Store
	from int64
}

func (h *brokenHistory) EventsIn(
	key, end string, from, to int64, previous kv.Previous, visit func(*kv.Event) bool,
) error {
	if from == h.from {
		return errors.New("injected")
	}
	return h.Store.EventsIn(key, end, from, to, previous, visit)
}

// TestReadFailsAfterASharedWindow: the watcher must not skip the revisions that the window lacks.
func TestReadFailsAfterASharedWindow(t *testing.T) {
	store := teststore.New(t)
	history := &brokenHistory{store, 3}
	hub := NewHub(history)
	apply(store, put("a", "1"))
	first, second := hub.NewStream(1<<20), hub.NewStream(1<<20)
	create(t, hub.NewStream(1<<20), Request{Key: []byte("a"), Start: 2}) // while it is unsynced, the windows stay
	create(t, first, Request{Key: []byte("a"), Start: 2})
	drain(t, first)
	apply(store, put("a", "2"))
	create(t, second, Request{Key: []byte("a"), Start: 2})
	if got := drain(t, second); len(got) > 0 || !second.Stalled() {
		t.Errorf("got %q, without a stall", got)
	}
	history.from = 0
	if seen := readConsecutive(t, second, 1); seen != 3 {
		t.Errorf("the events end at revision %d", seen)
	}
}

// TestTailDropsWholeRevisions, and then says from which one on it is complete. A catch-up from the tail relies on that.
func TestTailDropsWholeRevisions(t *testing.T) {
	var events []Event
	for i, revision := range []int64{2, 2, 3, 5, 5, 5, 6, 9} {
		events = append(events, Event{Key: strings.Repeat("k", 10*i), Revision: revision})
	}
	for needed := range int64(11) {
		for limit := 0; limit < 2500; limit += 50 {
			buffer := tail{max: limit}
			for _, e := range events {
				buffer.add(e)
			}
			evicted := buffer.trim(needed)
			kept, bytes := eventsSince(events, buffer.from), 0
			for i := range kept {
				bytes += kept[i].heldBytes()
			}
			isComplete := slices.Equal(buffer.events, kept) && buffer.bytes == bytes && bytes <= limit/2
			if !isComplete || !slices.Equal(slices.Concat(evicted, kept), eventsSince(events, needed)) {
				t.Fatalf("from %d on, with %d bytes: %+v after the eviction of %+v", needed, limit, buffer, evicted)
			}
			if buffer.clear(); buffer.from != 10 || len(buffer.events) > 0 || buffer.bytes > 0 || buffer.max != limit {
				t.Fatalf("a cleared tail is %+v", buffer)
			}
		}
	}
}

// TestCatchUpFromTheTailPassesARead that a stalled disk delays, and starts no second one.
func TestCatchUpFromTheTailPassesARead(t *testing.T) {
	s, disk, write := onSlowDisk(t)
	write("old", "1")
	create(t, s, Request{Key: []byte("a")})
	write("a", "1")
	drain(t, s)
	create(t, s, Request{Key: []byte("old"), Start: 1})
	create(t, s, Request{Key: []byte("a"), Start: 3})
	create(t, s, Request{Key: []byte("old"), Start: 1})
	expect(t, "during the read", drain(t, s), "2 @3; PUT a=1/0 3-3 v1")
	if len(disk.tasks) != 1 {
		t.Errorf("%d reads are in progress", len(disk.tasks))
	}
}

// restoredFollower skips the new changes and fails, as after a restore that has kept the history.
type restoredFollower struct{ kv.Follower }

func (f restoredFollower) Next(kv.Previous, func(*kv.Event)) (int64, error) {
	revision, _ := f.Follower.Next(nil, nil)
	return revision, kv.ErrCompacted
}

// TestRestoreKeepsUnreadEvents, and repeats none that were read.
func TestRestoreKeepsUnreadEvents(t *testing.T) {
	for _, hasRead := range []bool{false, true} {
		store := teststore.New(t)
		s := NewHub(store).NewStream(1 << 20)
		create(t, s, Request{Key: []byte("a"), Progress: true})
		apply(store, put("a", "1"), put("a", "2"))
		s.hub.Advance()
		seen := int64(1)
		if hasRead {
			seen = readConsecutive(t, s, seen)
		}
		s.hub.follower = restoredFollower{s.hub.follower}
		apply(store, put("a", "3"), put("a", "4"))
		s.hub.Advance()
		s.Tick()
		if seen = readConsecutive(t, s, seen); seen != 5 {
			t.Errorf("the events end at revision %d", seen)
		}
	}
}

// TestWaitForMemoryEnds with the watcher's events, or with the watcher. A server polls a stream while it is stalled.
func TestWaitForMemoryEnds(t *testing.T) {
	for name, end := range map[string]func(*Stream, *fakeBudget){
		"cancel": func(s *Stream, _ *fakeBudget) { s.Cancel(1) },
		"rewind": func(s *Stream, _ *fakeBudget) { s.rewind(s.watchers[1], 2) },
		"memory": func(s *Stream, b *fakeBudget) { b.left = b.all; drain(t, s) },
	} {
		for _, isInTail := range []bool{false, true} {
			s, disk, write := onSlowDisk(t)
			budget := &fakeBudget{all: 1 << 30}
			s.hub.SetBudget(budget)
			create(t, s, Request{Key: []byte(map[bool]string{true: "a", false: "other"}[isInTail])})
			write("a", strings.Repeat("x", 100<<10))
			create(t, s, Request{Key: []byte("a"), Start: 2})
			s.Cancel(0)
			allEventCounts(s, disk)
			wasStalled := s.Stalled()
			if end(s, budget); !wasStalled || s.Stalled() {
				t.Errorf("%s, in the tail: %v; stalled: %v, and then %v", name, isInTail, wasStalled, s.Stalled())
			}
		}
	}
}

// TestReadHoldsItsMemory until its events are sent, or it has ended after its cancellation.
func TestReadHoldsItsMemory(t *testing.T) {
	s, disk, budget := startReplay(t)
	if disk.runAll(); budget.left == budget.all {
		t.Error("a read that has ended holds no memory")
	}
	s.reading.isDone = false
	if s.Cancel(0); budget.left == budget.all {
		t.Error("a read that is in progress has lost its memory")
	}
}

// askingHistory records for which keys a read wants previous values. A store reads no others.
type askingHistory struct {
	Store
	wanted []string
}

func (h *askingHistory) EventsIn(
	key, end string, from, to int64, previous kv.Previous, visit func(*kv.Event) bool,
) error {
	h.wanted = slices.DeleteFunc([]string{"a", "other"}, func(key string) bool { return !previous(key) })
	return h.Store.EventsIn(key, end, from, to, previous, visit)
}

func TestReplayAsksForItsPreviousValues(t *testing.T) {
	for previous, want := range map[bool][]string{true: {"a"}, false: nil} {
		history := &askingHistory{Store: teststore.New(t)}
		s := NewHub(history).NewStream(1 << 20)
		create(t, s, Request{Key: []byte("a"), Start: 1, Previous: previous})
		drain(t, s)
		expect(t, "the keys", history.wanted, want...)
	}
}

// TestCancellationNamesTheRevision after the one that never fits, and not after the first that was examined.
func TestCancellationNamesTheRevision(t *testing.T) {
	store := teststore.New(t)
	hub := NewHub(allKeys{store})
	hub.SetBudget(&fakeBudget{all: 1})
	hub.floors = floors{}
	apply(store, put("other", ""), put("a", "1"))
	s := hub.NewStream(1 << 20)
	create(t, s, Request{Key: []byte("a"), Start: 2})
	expect(t, "responses", drain(t, s), "0 compacted at 4")
}
