package watch

import (
	"fmt"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/kv"
)

// room is a Budget of so many bytes.
type room struct{ left, least int64 }

func (r *room) Give(bytes int64) { r.left += bytes }

func (r *room) Take(bytes int64) bool {
	if bytes > r.left {
		return false
	}
	r.left -= bytes
	r.least = min(r.least, r.left)
	return true
}

// TestLargeRevision: a revision that there is room for is told. Of another, only the watchers that wait for much of it
// end. The hub keeps neither.
func TestLargeRevision(t *testing.T) {
	const keys, bytes = 40, 512 << 10
	for _, test := range []struct {
		room int64
		want string
	}{
		{100 << 20, "map[0:40 events 1:1 events]"},
		{10 << 20, "map[0:compacted at 43 1:1 events]"},
	} {
		store, budget := kv.New(), &room{test.room, test.room}
		for i := range keys {
			apply(store, put(fmt.Sprintf("k%02d", i), strings.Repeat("x", bytes)))
		}
		hub := NewHub(store)
		hub.SetBudget(budget)
		s := hub.NewStream(1 << 20)
		create(t, s, Request{Key: []byte("k"), RangeEnd: []byte("l"), Previous: true})
		create(t, s, Request{Key: []byte("k39"), Previous: true})
		apply(store, kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte("k"), RangeEnd: []byte("l")}})
		if hub.Advance(); cap(hub.fresh) >= keys || hub.encoder.block != nil {
			t.Errorf("the hub has had room for %d events, or has encoded some", cap(hub.fresh))
		}
		got := map[int64]string{}
		for r, ok := s.Next(); ok; r, ok = s.Next() {
			if got[r.ID] = fmt.Sprint(len(r.Events), " events"); r.Compacted != 0 {
				got[r.ID] = fmt.Sprint("compacted at ", r.Compacted)
			} else if r.Bytes < len(r.Events)*bytes {
				t.Errorf("%d events have only %d bytes", len(r.Events), r.Bytes)
			}
		}
		if fmt.Sprint(got) != test.want || budget.left != test.room || budget.least == test.room {
			t.Errorf("with %d bytes: %v, want %s; the budget is %+v", test.room, got, test.want, *budget)
		}
	}
}
