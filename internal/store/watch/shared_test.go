package watch

import (
	"fmt"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
)

// TestStreamsShareWindows: streams that resume the same range read the store once, and get what they would get alone.
func TestStreamsShareWindows(t *testing.T) {
	store := &countingStore{Store: teststore.New(t)}
	for i := range 300 {
		apply(store.Store, put(fmt.Sprint("k", i%7), fmt.Sprint(i)), del(fmt.Sprint("k", i%11)))
	}
	newHub := func() *Hub {
		hub := NewHub(store)
		hub.window.events = 20
		return hub
	}
	events := func(s *Stream) (all []string) {
		for r, ok := s.Next(); ok; r, ok = s.Next() {
			all = append(all, decoded(t, r)...)
		}
		return all
	}
	all := Request{Key: []byte("k"), RangeEnd: []byte("l"), Start: 2}
	later, previous, puts, narrow := all, all, all, all
	later.Start, previous.Previous, puts.NoDeletes, narrow.RangeEnd = 33, true, true, []byte("k3")
	hub := newHub()
	waiting := hub.NewStream(1 << 20) // the hub caches windows only while a watcher is unsynced
	create(t, waiting, all)
	for i, test := range []struct {
		Request
		reads bool
	}{{puts, true}, {narrow, true}, {all, true}, {all, false}, {later, false}, {previous, true}, {previous, false}} {
		alone, s := newHub().NewStream(1<<20), hub.NewStream(1<<20)
		create(t, alone, test.Request)
		create(t, s, test.Request)
		want := events(alone)
		before := store.reads
		if got := events(s); !slices.Equal(got, want) || len(want) < 100 {
			t.Errorf("stream %d gets\n%v, and alone\n%v", i, got, want)
		}
		if reads := store.reads - before; reads > 0 != test.reads {
			t.Errorf("stream %d reads the store %d times", i, reads)
		}
	}
	waiting.Close()
	if hub.Advance(); hub.shared.bytes > 0 {
		t.Errorf("the hub caches %d bytes without an unsynced watcher", hub.shared.bytes)
	}
}

// TestOldSharedWindow: a watcher that finds all its events in a cached window is synced, although the store has newer
// revisions. So a compaction of those does not cancel it.
func TestOldSharedWindow(t *testing.T) {
	store, s := smallHub()
	apply(store, put("quiet", ""))
	quiet := Request{Key: []byte("quiet"), Start: 1}
	create(t, s.hub.NewStream(1<<20), quiet) // the hub caches windows only while a watcher is unsynced
	first := s.hub.NewStream(1 << 20)
	create(t, first, quiet)
	drain(t, first)
	revision := writeBusy(store, s.hub, 10)
	create(t, s, quiet)
	s.Next()
	apply(store, compact(revision))
	expect(t, "after the compaction", drain(t, s))
}
