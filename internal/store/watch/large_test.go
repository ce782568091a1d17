package watch

import (
	"fmt"
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// fakeBudget is a Budget with a fixed capacity.
type fakeBudget struct{ all, left, least int64 }

func (r *fakeBudget) Capacity() int64  { return r.all }
func (r *fakeBudget) Give(bytes int64) { r.left += bytes }

func (r *fakeBudget) Take(bytes int64) bool {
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
	store := teststore.New(t)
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
	if hub.Advance(); cap(hub.fresh) >= keys || len(hub.tail.events) > 0 {
		t.Errorf("the hub has retained capacity for %d events, or has encoded some", cap(hub.fresh))
	}
	return s
}

// sizes describes the responses that each watcher can receive now.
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

// TestLargeRevision: a revision that fits in the budget is delivered. If it does not fit, only the watchers that match
// much of it are cancelled. The hub retains it in neither case.
func TestLargeRevision(t *testing.T) {
	one, withoutValues, onlyPuts := Request{Key: []byte("k39"), Previous: true}, allWithValues, allWithValues
	withoutValues.Previous, onlyPuts.NoDeletes = false, true
	for _, test := range []struct {
		capacity int64
		watchers []Request
		want     string
	}{
		{100 << 20, []Request{allWithValues, one}, "map[0:40 of 20 MiB 1:1 of 0 MiB]"},
		{10 << 20, []Request{allWithValues, one, withoutValues}, "map[0:compacted at 43 1:1 of 0 MiB 2:40 of 0 MiB]"},
		{10 << 20, []Request{allWithValues, onlyPuts}, "map[0:compacted at 43]"},
	} {
		budget := &fakeBudget{test.capacity, test.capacity, test.capacity}
		got := sizes(largeDelete(t, budget, test.watchers...))
		if got != test.want || budget.left != test.capacity || budget.least == test.capacity {
			t.Errorf("with %d bytes: %v, want %s; the budget is %+v", test.capacity, got, test.want, *budget)
		}
	}
}

// TestLargeRevisionWaitsForOthers: no watcher is cancelled because other users hold the budget for a while.
func TestLargeRevisionWaitsForOthers(t *testing.T) {
	budget := &fakeBudget{all: 100 << 20, left: 5 << 20}
	s := largeDelete(t, budget, allWithValues)
	if got := sizes(s); got != "map[]" || !s.Stalled() || s.Holds() || budget.left != 5<<20 {
		t.Errorf("with the budget exhausted, it delivers %s; the budget is %+v", got, *budget)
	}
	budget.left = budget.all
	if r, ok := s.Next(); !ok || len(r.Events) != 40 || s.Stalled() || !s.Holds() {
		t.Errorf("with the budget free, it delivers %d events; the budget is %+v", len(r.Events), *budget)
	}
	if s.Close(); budget.left != budget.all {
		t.Errorf("in the end the budget is %+v", *budget)
	}
}

// TestRevisionIsSplitAmongWatchers: no watcher is cancelled because of the events of other watchers on its stream.
func TestRevisionIsSplitAmongWatchers(t *testing.T) {
	var each []Request
	for i := range 40 {
		each = append(each, Request{Key: fmt.Appendf(nil, "k%02d", i), Previous: true})
	}
	budget := &fakeBudget{all: 10 << 20, left: 10 << 20}
	got := sizes(largeDelete(t, budget, append(each, allWithValues)...))
	if strings.Count(got, ":1 of 0 MiB") != 40 || !strings.HasSuffix(got, "40:compacted at 43]") {
		t.Error(got)
	}
}

// TestFanOutSharesEvents: the memory of a revision does not grow with the watchers that get it, and it is charged. Puts
// alternate with deletes, so no two events of a watcher are neighbors.
func TestFanOutSharesEvents(t *testing.T) {
	const keys, watchers = 2000, 200
	store := teststore.New(t)
	var ops []kv.Op
	for i := range keys {
		key := fmt.Sprintf("k%04d", i)
		apply(store, put(key, ""))
		if ops = append(ops, kv.Op{Put: put(key, "").Put}); i%2 == 0 {
			ops[i] = kv.Op{DeleteRange: del(key).DeleteRange}
		}
	}
	budget := &fakeBudget{all: 100 << 20, left: 100 << 20}
	hub := NewHub(store)
	hub.SetBudget(budget)
	s := hub.NewStream(1 << 20)
	for range watchers {
		create(t, s, Request{Key: []byte("k"), RangeEnd: []byte("l"), NoPuts: true})
	}
	create(t, s, Request{Key: []byte("k"), RangeEnd: []byte("l"), NoDeletes: true})
	apply(store, kv.Command{Txn: &kv.TxnRequest{Success: ops}})
	hub.Advance()
	before := liveBytes()
	for i := range watchers {
		if r, _ := s.Next(); len(r.Events) != keys/2 {
			t.Fatalf("response %d has %d events", i, len(r.Events))
		}
		if charged := budget.all - budget.left; i == 0 && (liveBytes()-before > charged || charged > 1<<20) {
			t.Errorf("the stream takes %d bytes, and has charged %d", liveBytes()-before, charged)
		}
	}
}

func liveBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// countingStore counts the reads of a store.
type countingStore struct {
	*kv.Store
	reads int
}

func (c *countingStore) EventsIn(
	key, end string, from, to int64, previous kv.Previous, visit func(*kv.Event) bool,
) error {
	c.reads++
	return c.Store.EventsIn(key, end, from, to, previous, visit)
}

// TestSmallEventsFlowWithoutBudget: a watcher that waits for memory neither holds up small events of its stream, nor
// reads the store at each attempt.
func TestSmallEventsFlowWithoutBudget(t *testing.T) {
	store := &countingStore{Store: teststore.New(t)}
	apply(store.Store, put("a", "1"), put("a", strings.Repeat("x", 100<<10)))
	hub, budget := NewHub(store), &fakeBudget{all: 100 << 20}
	hub.SetBudget(budget)
	s := hub.NewStream(1 << 20)
	create(t, s, Request{Key: []byte("a"), Start: 1})
	create(t, s, Request{Key: []byte("b")})
	expect(t, "the past", drain(t, s), "0 @2; PUT a=1/0 2-2 v1")
	reads := store.reads
	value := strings.Repeat("x", 20<<10)
	apply(store.Store, put("b", value))
	hub.Advance()
	s.AskProgress()
	expect(t, "the present", drain(t, s), "1 @4; PUT b="+value+"/0 4-4 v1")
	if !s.Stalled() || store.reads != reads {
		t.Errorf("stalled: %v, after %d more reads", s.Stalled(), store.reads-reads)
	}
	s.Cancel(0)
	expect(t, "without the watcher that has waited", drain(t, s), "-1 @4")
}

// TestReadAheadLeavesBudget: unsynced watchers whose clients do not read leave most of the budget to the others.
func TestReadAheadLeavesBudget(t *testing.T) {
	store := teststore.New(t)
	for range 100 {
		apply(store, put("a", strings.Repeat("x", 3<<10)))
	}
	hub, budget := NewHub(store), &fakeBudget{all: 8 << 20, left: 8 << 20}
	hub.SetBudget(budget)
	for range 100 {
		s := hub.NewStream(1 << 20)
		create(t, s, Request{Key: []byte("a"), Start: 1})
		s.Next()
	}
	if budget.left < budget.all/2 {
		t.Errorf("the budget is %+v", *budget)
	}
}

// unreadable is a store whose disk has failed.
type unreadable struct{ *kv.Store }

func (unreadable) EventsIn(string, string, int64, int64, kv.Previous, func(*kv.Event) bool) error {
	return io.ErrUnexpectedEOF
}

// TestUnreadableStore: Next returns, or the server could not shut down.
func TestUnreadableStore(t *testing.T) {
	store := teststore.New(t)
	apply(store, put("a", "1"))
	s := NewHub(unreadable{store}).NewStream(1 << 20)
	create(t, s, Request{Key: []byte("a"), Start: 1})
	if r, ok := s.Next(); ok || !s.Stalled() {
		t.Errorf("unexpected response %+v", r)
	}
}

// TestTailKeepsWhatIsUnread: the hub holds events for a stream that lags, and frees them once it has read them.
func TestTailKeepsWhatIsUnread(t *testing.T) {
	store := teststore.New(t)
	hub := NewHub(store)
	s := hub.NewStream(1 << 20)
	defer s.Close()
	create(t, s, Request{Key: []byte("k")})
	write := func(read bool) {
		for range 300 {
			apply(store, put("k", strings.Repeat("x", 10<<10)))
			hub.Advance()
			for more := read; more; {
				_, more = s.Next()
			}
		}
	}
	if write(true); hub.tail.bytes > 2*tailStepBytes {
		t.Errorf("the tail has %d bytes that were read", hub.tail.bytes)
	}
	unread := hub.notified + 1
	write(false)
	if events := hub.tail.since(unread); len(events) != 300 {
		t.Errorf("the tail has %d of 300 unread events", len(events))
	}
}
