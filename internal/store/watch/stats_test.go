package watch

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestStats: the numbers that streams report add up, and are zero when all streams are closed.
func TestStats(t *testing.T) {
	store := teststore.New(t)
	h := NewHub(store)
	put := func(n int) {
		t.Helper()
		for range n {
			apply(store, kv.Command{Put: &kv.PutRequest{Key: []byte("a")}})
		}
		h.Advance()
	}
	check := func(want Stats) {
		t.Helper()
		if got := h.Stats(); got != want {
			t.Errorf("%+v, not %+v", got, want)
		}
	}
	put(3)
	now, late := h.NewStream(1<<20), h.NewStream(1<<20)
	for s, start := range map[*Stream]int64{now: 0, late: 2} {
		if _, _, err := s.Create(Request{Key: []byte("a"), Start: start}); err != nil {
			t.Fatal(err)
		}
	}
	check(Stats{Streams: 2, Watchers: 2, Slow: 1})
	for {
		if _, ok := late.Next(); !ok {
			break
		}
	}
	check(Stats{Streams: 2, Watchers: 2, Events: 3})
	put(1)
	now.read()
	now.report()
	check(Stats{Streams: 2, Watchers: 2, Events: 3, Pending: 1})
	now.Close()
	late.Close()
	check(Stats{Events: 3})
}
