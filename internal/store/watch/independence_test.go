package watch

import (
	"fmt"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// smallHub returns a store, and a stream whose hub keeps about 40 events and reads 4 at a time.
func smallHub() (*kv.Store, *Stream) {
	store := memdisk.NewStore()
	hub := NewHub(store)
	hub.tail.max, hub.window.matches = 5000, 4
	return store, hub.NewStream(1 << 20)
}

// writeBusy puts the key "busy" n times, and returns the store's revision.
func writeBusy(store *kv.Store, hub *Hub, n int) int64 {
	for range n {
		apply(store, put("busy", ""))
		hub.Advance()
	}
	return hub.notified
}

// TestCompactionCancelsOnlyWhoMissed: the client pauses, and the store is compacted. Of the quiet watcher's events, one
// was read and the other is newer than the compaction.
func TestCompactionCancelsOnlyWhoMissed(t *testing.T) {
	store, s := smallHub()
	create(t, s, Request{Key: []byte("quiet")})
	create(t, s, Request{Key: []byte("busy")})
	create(t, s, Request{Key: []byte("busy"), NoPuts: true})
	apply(store, put("quiet", "1"))
	compacted := writeBusy(store, s.hub, 20)
	apply(store, put("quiet", "2"))
	s.hub.Advance()
	s.Next()
	s.Next()
	writeBusy(store, s.hub, 100)
	apply(store, compact(compacted))
	expect(t, "after the pause", drain(t, s), "1 compacted at 22", "0 @23; PUT quiet=2/0 2-23 v2")
}

// TestReplayDelaysNoOtherWatcher: a shorter replay, a new event and a progress notification wait for only a few reads.
func TestReplayDelaysNoOtherWatcher(t *testing.T) {
	store, s := smallHub()
	apply(store, put("old", ""))
	writeBusy(store, s.hub, 1000)
	create(t, s, Request{Key: []byte("busy"), Start: 1})
	s.Next()
	create(t, s, Request{Key: []byte("old"), Start: 1})
	create(t, s, Request{Key: []byte("new")})
	create(t, s, Request{Key: []byte("idle"), Progress: true})
	apply(store, put("new", ""))
	s.hub.Advance()
	s.Tick()
	served := map[int64]bool{}
	for range 6 {
		r, _ := s.Next()
		served[r.ID] = true
	}
	if len(served) != 4 {
		t.Errorf("the first responses are for %v", served)
	}
}

// TestEmptyReplayYields: Next returns during a long replay that finds nothing, so that requests are served.
func TestEmptyReplayYields(t *testing.T) {
	store, s := smallHub()
	writeBusy(store, s.hub, skippedMax+1)
	apply(store, del("busy"))
	create(t, s, Request{Key: []byte("busy"), Start: 1, NoPuts: true})
	if _, ok := s.Next(); ok || len(s.Wake()) == 0 {
		t.Fatalf("a response: %v; wake-ups: %d", ok, len(s.Wake()))
	}
	if r, _ := s.Next(); len(r.Events) != 1 {
		t.Errorf("the replay continues with %+v", r)
	}
}

// TestProgressOnABusyStream: a progress request is served although the stream always has more to read.
func TestProgressOnABusyStream(t *testing.T) {
	store, s := smallHub()
	create(t, s, Request{Key: []byte("busy")})
	writeBusy(store, s.hub, 1)
	s.AskProgress()
	s.Next()
	writeBusy(store, s.hub, 1)
	expect(t, "progress", drain(t, s), "-1 @2", "0 @3; PUT busy=/0 2-3 v2")
}

// TestProgressOfAReusedID: a queued notification does not go to a new watcher with the same ID, whose client would
// resume after events that it has not received.
func TestProgressOfAReusedID(t *testing.T) {
	store, s := smallHub()
	writeBusy(store, s.hub, 1)
	create(t, s, Request{Key: []byte("a"), Progress: true})
	id := create(t, s, Request{Key: []byte("b"), Progress: true})
	s.Tick()
	s.Next()
	s.Cancel(id)
	create(t, s, Request{Key: []byte("busy"), Start: 1, ID: id})
	expect(t, "the new watcher", drain(t, s), "1 @2; PUT busy=/0 2-2 v1")
}

// interruptingBudget calls a function during the first read that charges it.
type interruptingBudget struct {
	fakeBudget
	interrupt func()
}

func (b *interruptingBudget) Take(bytes int64) bool {
	b.interrupt()
	b.interrupt = func() {}
	return b.fakeBudget.Take(bytes)
}

// TestEvictionDuringARead: events that the hub evicts while the stream reads them are delivered once.
func TestEvictionDuringARead(t *testing.T) {
	store, s := smallHub()
	s.hub.floors = floors{}
	s.hub.SetBudget(&interruptingBudget{fakeBudget{all: 20000, left: 20000}, func() { writeBusy(store, s.hub, 100) }})
	create(t, s, Request{Key: []byte("busy")})
	writeBusy(store, s.hub, 1)
	var got, want []string
	for r, ok := s.Next(); ok; r, ok = s.Next() {
		got = slices.Concat(got, decoded(t, r))
	}
	for i := range 101 {
		want = append(want, fmt.Sprintf("PUT busy=/0 2-%d v%d", i+2, i+1))
	}
	expect(t, "events", got, want...)
}

// TestTicksDoNotStarveEvents: a Tick arrives after each response, so before its round of notifications is sent. New
// events, a replay and a progress request are still served.
func TestTicksDoNotStarveEvents(t *testing.T) {
	store, s := smallHub()
	apply(store, put("old", ""))
	create(t, s, Request{Key: []byte("old"), Start: 1})
	create(t, s, Request{Key: []byte("busy")})
	create(t, s, Request{Key: []byte("a"), Progress: true})
	create(t, s, Request{Key: []byte("b"), Progress: true})
	writeBusy(store, s.hub, 1)
	s.AskProgress()
	served := map[int64]bool{}
	for range 12 {
		s.Tick()
		r, _ := s.Next()
		served[r.ID] = true
	}
	if len(served) != 5 {
		t.Errorf("the responses are for %v", served)
	}
}

// TestTickDuringNotifications: a Tick that waits for a read is served even if there is nothing to read.
func TestTickDuringNotifications(t *testing.T) {
	_, s := smallHub()
	create(t, s, Request{Key: []byte("a"), Progress: true})
	s.Tick()
	s.Next()
	s.Tick()
	expect(t, "the second Tick", drain(t, s), "0 @1")
}
