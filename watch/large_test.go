package watch

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/kv"
)

// room is a Budget of so many bytes.
type room struct{ all, left, least int64 }

func (r *room) Room() int64      { return r.all }
func (r *room) Give(bytes int64) { r.left += bytes }

func (r *room) Take(bytes int64) bool {
	if bytes > r.left {
		return false
	}
	r.left -= bytes
	r.least = min(r.least, r.left)
	return true
}

// largeDelete returns a stream with these watchers of a store in which 20 MiB were deleted at revision 42.
func largeDelete(t *testing.T, budget Budget, watchers ...Request) *Stream {
	const keys = 40
	store := kv.New()
	for i := range keys {
		apply(store, put(fmt.Sprintf("k%02d", i), strings.Repeat("x", 512<<10)))
	}
	hub := NewHub(store)
	hub.SetBudget(budget)
	s := hub.NewStream(1 << 20)
	for _, r := range watchers {
		create(t, s, r)
	}
	apply(store, kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}})
	if hub.Advance(); cap(hub.fresh) >= keys || hub.encoder.block != nil {
		t.Errorf("the hub has had room for %d events, or has encoded some", cap(hub.fresh))
	}
	return s
}

// sizes says what each watcher is told for now.
func sizes(s *Stream) string {
	got := map[int64]string{}
	for r, ok := s.Next(); ok; r, ok = s.Next() {
		if got[r.ID] = fmt.Sprintf("%d of %d MiB", len(r.Events), r.Bytes>>20); r.Compacted != 0 {
			got[r.ID] = fmt.Sprint("compacted at ", r.Compacted)
		}
	}
	return fmt.Sprint(got)
}

var allWithValues = Request{Key: []byte("k"), RangeEnd: []byte("l"), Previous: true}

// TestLargeRevision: a revision that there is room for is told. Of another, only the watchers that wait for much of it
// end. The hub keeps neither.
func TestLargeRevision(t *testing.T) {
	one, withoutValues, onlyPuts := Request{Key: []byte("k39"), Previous: true}, allWithValues, allWithValues
	withoutValues.Previous, onlyPuts.NoDeletes = false, true
	for _, test := range []struct {
		room     int64
		watchers []Request
		want     string
	}{
		{100 << 20, []Request{allWithValues, one}, "map[0:40 of 20 MiB 1:1 of 0 MiB]"},
		{10 << 20, []Request{allWithValues, one, withoutValues}, "map[0:compacted at 43 1:1 of 0 MiB 2:40 of 0 MiB]"},
		{10 << 20, []Request{allWithValues, onlyPuts}, "map[0:compacted at 43]"},
	} {
		budget := &room{test.room, test.room, test.room}
		got := sizes(largeDelete(t, budget, test.watchers...))
		if got != test.want || budget.left != test.room || budget.least == test.room {
			t.Errorf("with %d bytes: %v, want %s; the budget is %+v", test.room, got, test.want, *budget)
		}
	}
}

// TestLargeRevisionWaitsForOthers: no watcher ends because others have the budget for a while.
func TestLargeRevisionWaitsForOthers(t *testing.T) {
	budget := &room{all: 100 << 20, left: 5 << 20}
	s := largeDelete(t, budget, allWithValues)
	if got := sizes(s); got != "map[]" || !s.Stalled() || s.Holds() || budget.left != 5<<20 {
		t.Errorf("without room it tells %s; the budget is %+v", got, *budget)
	}
	budget.left = budget.all
	if r, ok := s.Next(); !ok || len(r.Events) != 40 || s.Stalled() || !s.Holds() {
		t.Errorf("with room it tells %d events; the budget is %+v", len(r.Events), *budget)
	}
	if s.Close(); budget.left != budget.all {
		t.Errorf("in the end the budget is %+v", *budget)
	}
}

// unreadable is a store whose disk has failed.
type unreadable struct{ *kv.Store }

func (unreadable) Events(int64, int64, kv.Previous, func(*kv.Event) bool) error {
	return io.ErrUnexpectedEOF
}

// TestUnreadableStore: Next returns, or the server could not end.
func TestUnreadableStore(t *testing.T) {
	store := kv.New()
	apply(store, put("a", "1"))
	s := NewHub(unreadable{store}).NewStream(1 << 20)
	create(t, s, Request{Key: []byte("a"), Start: 1})
	if r, ok := s.Next(); ok || !s.Stalled() {
		t.Errorf("it tells %+v", r)
	}
}
