package watch

import (
	"bytes"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// pausingHistory calls pause before and after each access to the store.
type pausingHistory struct {
	*kv.Store
	kv.Follower
	pause func()
}

func (h *pausingHistory) Follow() kv.Follower {
	h.Follower = h.Store.Follow()
	return h
}

func (h *pausingHistory) Next(previous kv.Previous, visit func(*kv.Event)) (int64, error) {
	h.pause()
	defer h.pause()
	return h.Follower.Next(previous, visit)
}

func (h *pausingHistory) Revision() (current, compacted int64) {
	h.pause()
	defer h.pause()
	return h.Store.Revision()
}

func (h *pausingHistory) EventsIn(
	key, end string, from, to int64, previous kv.Previous, visit func(*kv.Event) bool,
) error {
	h.pause()
	defer h.pause()
	return h.Store.EventsIn(key, end, from, to, previous, visit)
}

// interleave runs test once for each of its accesses to the store, at which a key is written. Key a has the revisions 2
// and 3.
func interleave(key string, advances bool, test func(*kv.Store, *Stream)) {
	for at, pauses := 1, 1; at <= pauses; at++ {
		h := &pausingHistory{Store: memdisk.NewStore(), pause: func() {}}
		hub := NewHub(h)
		apply(h.Store, put("a", "1"), put("a", "2"))
		pauses = 0
		h.pause = func() {
			pauses++
			if pauses != at {
				return
			}
			apply(h.Store, put(key, "meanwhile"))
			if advances && hub.mu.TryLock() {
				hub.advance()
				hub.mu.Unlock()
			}
		}
		test(h.Store, hub.NewStream(1<<20))
	}
}

// TestWriteAtEachAccess: a watcher gets each revision after its start once, and progress is never ahead or behind.
func TestWriteAtEachAccess(t *testing.T) {
	for i := range 4 {
		start, advances := int64(i&2), i&1 == 1
		interleave("a", advances, func(store *kv.Store, s *Stream) {
			_, seen, err := s.Create(Request{Key: []byte("a"), Start: start, Progress: true})
			if err != nil || seen < 3 {
				t.Fatalf("created at revision %d: %v", seen, err)
			}
			if start != 0 {
				seen = start - 1
			}
			for range 3 {
				apply(store, put("a", "next"), put("a", "next"))
				written, _ := store.Revision()
				s.AskProgress()
				s.Tick()
				seen = readConsecutive(t, s, seen)
				if seen < written {
					t.Fatalf("the events end at revision %d of %d", seen, written)
				}
			}
		})
	}
}

func readConsecutive(t *testing.T, s *Stream, seen int64) int64 {
	for r, ok := s.Next(); ok; r, ok = s.Next() {
		for _, e := range r.Events {
			seen++
			if e.Revision != seen {
				t.Fatalf("got revision %d, want %d", e.Revision, seen)
			}
		}
		if len(r.Events) == 0 && r.Revision != seen {
			t.Fatalf("progress at revision %d, after the event of %d", r.Revision, seen)
		}
	}
	return seen
}

// TestProgressDuringAnUnwatchedWrite: nothing would wake a stream whose request waits for that write.
func TestProgressDuringAnUnwatchedWrite(t *testing.T) {
	interleave("other", false, func(_ *kv.Store, s *Stream) {
		create(t, s, Request{Key: []byte("a")})
		s.AskProgress()
		if got := drain(t, s); len(got) != 1 {
			t.Fatalf("got the responses %q", got)
		}
	})
}

// TestRestoreIsPublishedAfterTheMarks: a stream that is not woken yet would report progress past the restored events.
func TestRestoreIsPublishedAfterTheMarks(t *testing.T) {
	store, ahead := memdisk.NewStore(), memdisk.NewStore()
	hub := NewHub(store)
	s := hub.NewStream(1 << 20)
	_, before, err := s.Create(Request{Key: []byte("a")})
	if err != nil {
		t.Fatal(err)
	}
	// Without the compaction, the hub would read the restored events like any others.
	apply(ahead, put("a", "1"), put("a", "2"), compact(3))
	if err := store.Restore(bytes.NewReader(snapshot(t, ahead))); err != nil {
		t.Fatal(err)
	}
	close(s.wake) // the wake-up takes no lock at which to pause, so a panic stops Advance there
	defer func() {
		if woken, published := recover() != nil, hub.published.Load(); !woken || published > before {
			t.Errorf("woken: %v, with revision %d published", woken, published)
		}
	}()
	hub.Advance()
}
