package conformance

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// TestWatchesUnderFaults: official clients write and watch, while members are killed, leadership is transferred, and
// the revisions that all watchers have seen are compacted. Afterwards each watcher has seen every event of its keys
// once, in order, in complete revisions, with the right previous values.
func TestWatchesUnderFaults(t *testing.T) {
	t.Parallel() // it has its own clusters, and mostly waits
	c := newDynamicCluster(t, "faults", balsaServer())
	c.startThree(t)
	checkWatches(t, c, three, func() { c.disturb(t) })
}

// checkWatches runs the clients at these three members while faults runs.
func checkWatches(t *testing.T, c *dynamicCluster, at []int, faults func()) {
	client := c.at(t, at...)
	r, err := client.Get(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	first := r.Header.Revision + 1

	ctx, end := context.WithCancel(t.Context())
	defer end()
	var watchers []*watcher
	var watching sync.WaitGroup
	add := func(name, from, to string, follow func(context.Context, *watcher)) {
		w := &watcher{name: name, from: from, to: to, next: first}
		watchers = append(watchers, w)
		watching.Go(func() { follow(ctx, w) })
	}
	for _, i := range at {
		stays := c.at(t, i)
		add(fmt.Sprintf("all keys at n%d", i), "\x00", "\x00",
			func(ctx context.Context, w *watcher) { w.follow(ctx, stays, clientv3.WithFragment()) })
		add(fmt.Sprintf("a prefix at n%d", i), "k1", "k2",
			func(ctx context.Context, w *watcher) { w.follow(ctx, stays) })
		add(fmt.Sprintf("a key at n%d", i), "k01", "", func(ctx context.Context, w *watcher) { w.follow(ctx, stays) })
	}
	moving := []*clientv3.Client{c.at(t, at[0]), c.at(t, at[1]), c.at(t, at[2])}
	for n := range 4 {
		add(fmt.Sprintf("all keys, from member to member, %d", n), "\x00", "\x00",
			func(ctx context.Context, w *watcher) {
				for ctx.Err() == nil {
					short, cancel := context.WithTimeout(ctx, time.Duration(rand.IntN(1000))*time.Millisecond)
					w.follow(short, moving[rand.IntN(3)])
					cancel()
				}
			})
	}

	var acknowledged sync.Map // the writes, by revision
	writers := []*clientv3.Client{c.at(t, at...), c.at(t, at[1], at[2]), c.at(t, at[2], at[0])}
	repeatDuring(faults, 7, func(n int) {
		if n == 6 {
			compactSeen(t, client, watchers)
			return
		}
		write(t, writers[n%len(writers)], &acknowledged)
	})

	last, err := client.Put(t.Context(), "k01", "the last one")
	if err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		lags := func(w *watcher) bool { return w.contains("k01") && w.seenTo() < last.Header.Revision }
		if !slices.ContainsFunc(watchers, lags) {
			break
		}
	}
	time.Sleep(100 * time.Millisecond) // time for duplicate events to arrive
	end()
	watching.Wait()

	all := checkHistory(t, watchers[0], first, last.Header.Revision)
	writes := 0
	acknowledged.Range(func(revision, wrote any) bool {
		writes++
		if got := all[revision.(int64)]; !strings.Contains(got, wrote.(string)) {
			t.Errorf("%d: %s was acknowledged, and the watch has\n%s", revision, wrote, got)
		}
		return !t.Failed()
	})
	for _, w := range watchers {
		w.check(t, watchers[0])
	}
	say("%s: %d watchers have each event of %d revisions, %d acknowledged writes among them", t.Name(), len(watchers),
		len(all), writes)
}

// compactSeen compacts what every watcher has seen. The previous value of the next event is then at the compacted
// revision.
func compactSeen(t *testing.T, client *clientv3.Client, watchers []*watcher) {
	time.Sleep(200 * time.Millisecond)
	seen := int64(math.MaxInt64)
	for _, w := range watchers {
		seen = min(seen, w.seenTo())
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	// This fails while there is no leader, and if nothing was seen since the last time.
	_, _ = client.Compact(ctx, seen)
}

// write makes one random change. After a failure, its outcome is unknown.
func write(t *testing.T, client *clientv3.Client, acknowledged *sync.Map) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	key := func() string { return fmt.Sprintf("k%02d", rand.IntN(30)) }
	value := fmt.Sprint(rand.Uint64())
	var revision int64
	switch rand.IntN(10) {
	case 0:
		_, _ = client.Delete(ctx, key()) // only the watch reveals which keys were deleted
		return
	case 1, 2, 3:
		a, b := key(), key()
		if a == b {
			return
		}
		r, err := client.Txn(ctx).Then(clientv3.OpPut(a, value), clientv3.OpPut(b, value),
			clientv3.OpDelete("d", clientv3.WithPrefix())).Commit()
		if err != nil {
			return
		}
		revision = r.Header.Revision
	case 4:
		if !has("Lease/LeaseGrant") {
			return
		}
		lease, err := client.Grant(ctx, leaseTTL)
		if err != nil {
			return
		}
		r, err := client.Put(ctx, "d"+key(), value, clientv3.WithLease(lease.ID))
		if err != nil {
			return
		}
		revision = r.Header.Revision
	default:
		r, err := client.Put(ctx, key(), value)
		if err != nil {
			return
		}
		revision = r.Header.Revision
	}
	acknowledged.Store(revision, value)
}

// watcher is a watch of a range, with the events that it has seen.
type watcher struct {
	name     string
	from, to string
	next     int64 // the revision from which it resumes

	mu     sync.Mutex
	events []*clientv3.Event
	broken string
}

// follow watches until the context or the watch ends.
func (w *watcher) follow(ctx context.Context, client *clientv3.Client, options ...clientv3.OpOption) {
	options = append(options, clientv3.WithRev(w.next), clientv3.WithPrevKV())
	if w.to != "" {
		options = append(options, clientv3.WithRange(w.to))
	}
	for r := range client.Watch(ctx, w.from, options...) {
		w.mu.Lock()
		if r.Err() != nil && ctx.Err() == nil {
			w.broken = fmt.Sprintf("it ends: %v", r.Err())
		}
		if len(r.Events) > 0 {
			if first := r.Events[0].Kv.ModRevision; first < w.next {
				w.broken = fmt.Sprintf("%d comes where nothing before %d may", first, w.next)
			}
			w.events = append(w.events, r.Events...)
			w.next = r.Events[len(r.Events)-1].Kv.ModRevision + 1
		}
		w.mu.Unlock()
	}
}

func (w *watcher) contains(key string) bool {
	return key == w.from || w.to == "\x00" && key >= w.from || key >= w.from && key < w.to
}

func (w *watcher) seenTo() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.next - 1
}

// check compares the watcher's events with those of the watcher of all keys.
func (w *watcher) check(t *testing.T, all *watcher) {
	t.Helper()
	if w.broken != "" {
		t.Errorf("%s: %s", w.name, w.broken)
	}
	var want []*clientv3.Event
	for _, e := range all.events {
		if w.contains(string(e.Kv.Key)) {
			want = append(want, e)
		}
	}
	for i := range max(len(want), len(w.events)) {
		a, b := "nothing", "nothing"
		if i < len(want) {
			a = text(want[i:][0].Kv) + " before " + textOf(want[i].PrevKv)
		}
		if i < len(w.events) {
			b = text(w.events[i].Kv) + " before " + textOf(w.events[i].PrevKv)
		}
		if a != b {
			t.Errorf("%s: event %d of %d is\n\t%s, and not\n\t%s", w.name, i, len(want), b, a)
			return
		}
	}
}

func textOf(kv *mvccpb.KeyValue) string {
	if kv == nil {
		return "nothing"
	}
	return text(kv)
}

// checkHistory replays the events of all keys, and returns them by revision. No revision may be missing, because each
// changes a key. Each event must be consistent with those before it.
func checkHistory(t *testing.T, all *watcher, first, last int64) map[int64]string {
	t.Helper()
	now, revisions, expected := map[string]*mvccpb.KeyValue{}, map[int64]string{}, first-1
	before := map[string]*mvccpb.KeyValue{} // as of the previous revision
	for _, e := range all.events {
		key, revision := string(e.Kv.Key), e.Kv.ModRevision
		if revision != expected {
			if expected++; revision != expected {
				t.Fatalf("after %d comes %d", expected-1, revision)
			}
			clear(before)
		}
		if _, changed := before[key]; changed {
			t.Fatalf("%d changes %s twice", revision, key)
		}
		was := now[key]
		before[key] = was
		if textOf(was) != textOf(e.PrevKv) {
			t.Fatalf("%d: before %s there was %s, and not %s", revision, text(e.Kv), textOf(was), textOf(e.PrevKv))
		}
		if e.Type == clientv3.EventTypeDelete {
			if was == nil {
				t.Fatalf("%d deletes %s, which is not there", revision, key)
			}
			delete(now, key)
		} else {
			version, created := int64(1), revision
			if was != nil {
				version, created = was.Version+1, was.CreateRevision
			}
			if e.Kv.Version != version || e.Kv.CreateRevision != created {
				t.Fatalf("%d: %s follows %s", revision, text(e.Kv), textOf(was))
			}
			now[key] = e.Kv
		}
		revisions[revision] += text(e.Kv) + "\n"
	}
	if expected != last {
		t.Fatalf("the last event is of revision %d, and not of %d", expected, last)
	}
	return revisions
}
