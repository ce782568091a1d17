package watch

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// slowDisk makes previous values look uncached, and ends their reads when the test says so.
type slowDisk struct {
	kv.Follower
	isCached func(key string) bool
	fails    func() bool
	tasks    []func()

	mu          sync.Mutex        // the race detector cannot see that pause.AtLock has stopped a read
	values      map[string][]byte // by key and revision
	pins, reads int
}

func newSlowDisk(h *Hub) *slowDisk {
	d := &slowDisk{
		Follower: h.follower, values: map[string][]byte{},
		isCached: func(key string) bool { return key == "cached" }, fails: func() bool { return false },
	}
	h.follower, h.background = d, func(f func()) { d.tasks = append(d.tasks, f) }
	return d
}

func (d *slowDisk) run(i int) {
	task := d.tasks[i]
	d.tasks = slices.Delete(d.tasks, i, i+1)
	task()
}

func (d *slowDisk) runAll() {
	for range len(d.tasks) {
		d.run(0)
	}
}

func (d *slowDisk) NextLazily(previous kv.Previous, visit func(*kv.Event, int)) (
	int64, kv.PinnedValues, error) {
	revision, err := d.Next(nil, func(e *kv.Event) {
		unread := 0
		if !previous(e.Key) {
			e.Before.Value = nil
		} else if !d.isCached(e.Key) {
			d.mu.Lock()
			d.values[fmt.Sprint(e.Key, "@", e.Before.ModRevision)] = e.Before.Value
			d.mu.Unlock()
			unread, e.Before.Value = len(e.Before.Value), nil
		}
		visit(e, unread)
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pins++
	return revision, d, err
}

func (d *slowDisk) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pins--
}

func (d *slowDisk) Read(values []kv.UnreadValue) error {
	if d.fails() {
		return errors.New("injected")
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, v := range values {
		d.reads++
		v.Version.Value = d.values[fmt.Sprint(v.Key, "@", v.Version.ModRevision)]
	}
	return nil
}

// onSlowDisk returns a stream that watches the keys with previous values, and a function that puts a key.
func onSlowDisk(t *testing.T, keys ...string) (*Stream, *slowDisk, func(key, value string)) {
	store := teststore.New(t)
	hub := NewHub(store)
	disk, s := newSlowDisk(hub), hub.NewStream(1<<20)
	for _, key := range keys {
		apply(store, put(key, "0"))
		create(t, s, Request{Key: []byte(key), Previous: true})
	}
	return s, disk, func(key, value string) {
		apply(store, put(key, value))
		hub.Advance()
	}
}

// eventCounts describes how many events each watcher can receive now.
func eventCounts(s *Stream) string {
	got := map[int64]int{}
	for r, ok := s.Next(); ok; r, ok = s.Next() {
		got[r.ID] += len(r.Events)
	}
	return fmt.Sprint(got)
}

// TestWatcherWaitsOnlyForItsOwnReads, even on a shared stream.
func TestWatcherWaitsOnlyForItsOwnReads(t *testing.T) {
	s, disk, write := onSlowDisk(t, "pod", "lease", "cached")
	create(t, s, Request{Key: []byte("pod")})
	create(t, s, Request{Key: []byte("lease"), Start: 1})
	for range 100 {
		write("pod", "1")
	}
	write("cached", "1")
	expect(t, "without a read", []string{eventCounts(s)}, "map[2:1 3:100]")
	if len(disk.tasks) != loadersMax+1 {
		t.Errorf("%d reads are in progress", len(disk.tasks))
	}
	write("lease", "1")
	disk.run(len(disk.tasks) - 1)
	expect(t, "after the last read", drain(t, s), "1 @106; PUT lease=1/0 3-106 v2 was lease=0 3-3 v1")
	disk.runAll()
	expect(t, "after all reads", []string{eventCounts(s)}, "map[0:100 4:2]")
}

// TestStreamsShareALoad, which a compaction does not disturb.
func TestStreamsShareALoad(t *testing.T) {
	s, disk, write := onSlowDisk(t, "a")
	other := s.hub.NewStream(1 << 20)
	create(t, other, Request{RangeEnd: []byte{0}, Previous: true})
	write("a", "1")
	drain(t, s)
	apply(s.hub.history.(*kv.Store), put("b", ""), compact(4))
	disk.runAll()
	const want = "0 @3; PUT a=1/0 2-3 v2 was a=0 2-2 v1"
	if expect(t, "events", append(drain(t, s), drain(t, other)...), want, want); disk.reads != 1 {
		t.Errorf("the value is read %d times", disk.reads)
	}
}

// TestProgressWhileLoadsNeverEnd: each load ends only after the next write.
func TestProgressWhileLoadsNeverEnd(t *testing.T) {
	s, disk, write := onSlowDisk(t, "a")
	create(t, s, Request{Key: []byte("quiet")})
	write("a", "1")
	s.AskProgress()
	drain(t, s)
	write("a", "2")
	drain(t, s)
	disk.run(0)
	expect(t, "responses", drain(t, s), "0 @3; PUT a=1/0 2-3 v2 was a=0 2-2 v1", "-1 @3")
}

// TestWatcherSyncsDespiteWritesDuringEachRead: a stream with an unsynced watcher serves no progress request.
func TestWatcherSyncsDespiteWritesDuringEachRead(t *testing.T) {
	s, disk, write := onSlowDisk(t)
	write("a", "1")
	create(t, s, Request{Key: []byte("a"), Start: 1})
	for range 10 {
		drain(t, s)
		write("a", strings.Repeat("x", tailStepBytes))
	}
	disk.runAll()
	if got := eventCounts(s); got != "map[0:11]" || s.hub.Stats().Slow != 0 {
		t.Errorf("got %s, with %+v", got, s.hub.Stats())
	}
}

// TestStalledDiskTakesBoundedMemory, and the watcher gets all events afterwards.
func TestStalledDiskTakesBoundedMemory(t *testing.T) {
	s, disk, write := onSlowDisk(t, "a")
	create(t, s, Request{Key: []byte("quiet")})
	const n, bytes = 100, 256 << 10
	for range n {
		write("a", strings.Repeat("x", bytes))
		drain(t, s)
	}
	if s.retained > retainedBytesMax+5*bytes || s.hub.loadingBytes > tailBytesMax+2*bytes {
		t.Errorf("%d bytes are deferred, and %d are being loaded", s.retained, s.hub.loadingBytes)
	}
	seen := int64(2)
	for len(disk.tasks) > 0 {
		disk.runAll()
		seen = readConsecutive(t, s, seen)
	}
	if seen != 2+n {
		t.Errorf("the events end at revision %d", seen)
	}
}

// TestBacklogOfOneRangeSparesAnother, although many streams watch it, and one watches both.
func TestBacklogOfOneRangeSparesAnother(t *testing.T) {
	s, disk, write := onSlowDisk(t, "lease")
	create(t, s.hub.NewStream(1<<20), Request{RangeEnd: []byte{0}, Previous: true})
	for range 10 {
		create(t, s.hub.NewStream(1<<20), Request{Key: []byte("p"), RangeEnd: []byte("q"), Previous: true})
	}
	for range 100 {
		write("pod", strings.Repeat("x", 100<<10))
	}
	write("lease", "1")
	if len(disk.tasks) != loadersMax+1 {
		t.Fatalf("%d reads are in progress", len(disk.tasks))
	}
	disk.run(loadersMax)
	expect(t, "events", drain(t, s), "0 @103; PUT lease=1/0 2-103 v2 was lease=0 2-2 v1")
}

// TestManyWatchersSyncOnABusyStream: the tail is shorter than a round of their reads.
func TestManyWatchersSyncOnABusyStream(t *testing.T) {
	s, disk, write := onSlowDisk(t, "cached")
	s.hub.tail.max = 2000
	const n = 50
	for i := range n {
		create(t, s, Request{Key: fmt.Append(nil, i), Start: 1})
	}
	for range n + 2 {
		write("cached", "1")
		drain(t, s)
		write("cached", "2")
		drain(t, s)
		disk.runAll()
	}
	if stats := s.hub.Stats(); stats.Slow != 0 {
		t.Errorf("%+v", stats)
	}
}

// TestAbandonedReadEnds, although a stalled disk occupies all readers.
func TestAbandonedReadEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, disk, _ := onSlowDisk(t, "a")
		for range cap(s.hub.readers) {
			s.hub.readers.Acquire(nil)
		}
		create(t, s, Request{Key: []byte("a"), Start: 1})
		drain(t, s)
		r := s.reading
		s.Close()
		if disk.runAll(); r.err != errAbandoned {
			t.Errorf("the read ends with %v", r.err)
		}
	})
}

func TestLoadWakesItsStream(t *testing.T) {
	s, disk, write := onSlowDisk(t, "a")
	write("a", "1")
	<-s.Wake()
	drain(t, s)
	if disk.runAll(); len(s.Wake()) == 0 {
		t.Error("the stream is not woken")
	}
}

// TestLoadFailsAfterAnEviction: the watcher resumes at the event of that load, and not at the evicted one.
func TestLoadFailsAfterAnEviction(t *testing.T) {
	s, disk, write := onSlowDisk(t, "a")
	s.hub.tail.max, disk.fails = 1000, func() bool { return true }
	write("a", "1")
	drain(t, s)
	write("a", strings.Repeat("x", 2000))
	s.unsyncedTurn = true // the stream looks for evictions before it reads the store
	seen := int64(2)
	for len(disk.tasks) > 0 {
		disk.runAll()
		seen = readConsecutive(t, s, seen)
	}
	if seen != 4 {
		t.Errorf("the events end at revision %d", seen)
	}
}
