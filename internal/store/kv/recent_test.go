package kv

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// bulkMemDisk is a memDisk that asks for large batches, and counts its calls.
type bulkMemDisk struct {
	memDisk
	bytes          int
	background     bool
	finds, commits atomic.Int64
	beforeCommit   func() error
	stall          func()
}

type bulkReader struct {
	DiskReader
	of *bulkMemDisk
}

func (d *bulkMemDisk) Bulk() (int, bool) { return d.bytes, d.background }

func (d *bulkMemDisk) AwaitCapacity(int) error {
	if d.stall != nil {
		d.stall()
	}
	return nil
}

func (d *bulkMemDisk) Read() (DiskReader, error) {
	r, err := d.memDisk.Read()
	return bulkReader{r, d}, err
}

func (d *bulkMemDisk) CommitNow(b *DiskBatch) error {
	if d.commits.Add(1); d.beforeCommit != nil {
		if err := d.beforeCommit(); err != nil {
			return err
		}
	}
	return d.memDisk.Commit(b)
}

func (r bulkReader) Find(key string, revision int64, value bool) (Stored, bool, error) {
	r.of.finds.Add(1)
	return r.DiskReader.Find(key, revision, value)
}

// SortBytes makes a history fit one window, which is much faster to read than by seeks.
func (bulkReader) SortBytes() int { return 16 << 20 }

func openBulk(t *testing.T, d *bulkMemDisk, cacheBytes int64) *Store {
	t.Helper()
	s, err := Open(d, cacheBytes)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// dropTail leaves the changes only on the disk.
func dropTail(t *testing.T, s *Store) {
	t.Helper()
	if err := s.backend.writeBacklog(); err != nil {
		t.Fatal(err)
	}
	s.backend.recent.tail = tail{from: s.current + 1}
}

func putKeys(s *Store, prefix string, n, valueBytes int) {
	for i := range n {
		mustApply(s, put(fmt.Sprint(prefix, i), strings.Repeat("v", valueBytes)))
	}
}

// TestWritesNeedNoDisk: new keys, overwrites and point reads of recent writes neither read the disk nor force a write.
func TestWritesNeedNoDisk(t *testing.T) {
	d := &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 20}
	s := openBulk(t, d, 1<<20)
	putKeys(s, "k", 500, 100)
	putKeys(s, "k", 500, 100)
	for _, revision := range []int64{0, 600} {
		if got, err := s.Range(RangeRequest{Key: b("k499"), Revision: revision}); err != nil || len(got.KVs) != 1 {
			t.Fatalf("at revision %d: %+v, %v", revision, got, err)
		}
	}
	if d.finds.Load() != 0 || d.commits.Load() != 1 {
		t.Errorf("%d reads and %d batches, want only the first batch", d.finds.Load(), d.commits.Load())
	}
	got, err := s.Range(RangeRequest{Key: b("k"), RangeEnd: b("l"), CountOnly: true})
	if err != nil || got.Count != 500 {
		t.Errorf("a range has %d keys: %v", got.Count, err)
	}
}

// TestNewKeysNeedNoDisk: new keys need no disk read, even after the index has overflowed, and after a restart.
func TestNewKeysNeedNoDisk(t *testing.T) {
	long.Sweep(t)
	d := &bulkMemDisk{memDisk: newMemDisk(), bytes: 20 << 10}
	for _, prefix := range []string{"first", "restarted"} {
		s, err := Open(d, 50<<10)
		if err != nil {
			t.Fatal(err)
		}
		d.finds.Store(0)
		putKeys(s, prefix, 2000, 1)
		if used := s.backend.recent.index.used; used > 1000 || d.finds.Load() > 200 {
			t.Errorf("%s: %d reads for 2,000 new keys, %d in the index", prefix, d.finds.Load(), used)
		}
		putKeys(s, "first", 2000, 1)
		if keys := s.Counts().Keys; keys%2000 != 0 {
			t.Errorf("%s: existing keys were mistaken for new ones: there are %d", prefix, keys)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestMemoryFollowsTheData: memory is bounded, and neither deleted keys nor unread values use it up.
func TestMemoryFollowsTheData(t *testing.T) {
	const limit = 1 << 20
	s := openBulk(t, &bulkMemDisk{memDisk: newMemDisk(), bytes: 100 << 10}, limit)
	r := s.backend.recent
	held := func() int64 { return r.index.bytes() + r.values.bytes() + r.filter.bytes() }
	for i := range 1500 {
		key := fmt.Sprintf("%0500d", i)
		mustApply(s, put(key, "v"))
		mustApply(s, del(key))
	}
	if putKeys(s, "k", 300, 10<<10); held() > limit/3 {
		t.Errorf("%d bytes for 300 keys that were never read", held())
	}
	f := s.Follow()
	putKeys(s, "other", 1, 1)
	if _, err := f.Next(nil, nil); err != nil {
		t.Fatal(err)
	}
	if putKeys(s, "other", 20, 10<<10); r.tail.bytes > 2*tailBytesMin {
		t.Errorf("the tail has %d bytes, most of which its follower has read", r.tail.bytes)
	}
	for i := range 300 {
		got, err := s.Range(RangeRequest{Key: b(fmt.Sprint("k", i))})
		if err != nil || len(got.KVs[0].Value) != 10<<10 {
			t.Fatalf("key %d: %v", i, err)
		}
	}
	if held() > limit || held() < limit/2 {
		t.Errorf("after reads the cache has %d bytes of %d", held(), limit)
	}
	if putKeys(s, "unread", 1000, 10<<10); r.tail.bytes > tailBytesMax+200<<10 {
		t.Errorf("the tail has %d bytes for a follower that lags", r.tail.bytes)
	}
}

// TestValueInUseStays: values that are read once do not evict a hot value.
func TestValueInUseStays(t *testing.T) {
	var c valueCache
	hot := version{mod: 1, value: make([]byte, 100)}
	slot := c.add(&hot, 2000)
	for mod := int64(2); mod < 200; mod++ {
		if !c.loadValue(slot, &hot) || c.bytes > 2000 {
			t.Fatalf("after %d values it is gone, or the cache has %d bytes", mod, c.bytes)
		}
		c.add(&version{mod: mod, value: make([]byte, 100)}, 2000)
	}
	long := version{mod: 999, value: make([]byte, cachedValueMax+1)}
	if c.loadValue(c.add(&long, 1<<30), &long) {
		t.Error("a long value is cached")
	}
}

func TestWatchersDoNotFillTheValueCache(t *testing.T) {
	long.Sweep(t)
	const cacheBytes = 16 << 20
	s := openBulk(t, &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 20}, cacheBytes)
	putKeys(s, "k", 2000, 4<<10)
	dropTail(t, s)
	f := s.Follow()
	for i := range 2000 {
		mustApply(s, put(fmt.Sprint("k", i), strings.Repeat("w", 4<<10)))
		if _, err := f.Next(nil, func(*Event) {}); err != nil {
			t.Fatal(err)
		}
	}
	if got := s.backend.recent.values.bytes(); got <= cacheBytes/unreadShare+8<<10 || got > cacheBytes/watchedShare {
		t.Errorf("%d bytes of values are cached", got)
	}
}

// TestLargeValuesDoNotEvictSmallOnes: Kubernetes writes many pods between two updates of a lease.
func TestLargeValuesDoNotEvictSmallOnes(t *testing.T) {
	const cacheBytes = 1 << 20
	r := newRecent(DiskState{}, cacheBytes)
	r.admit("lease", &version{mod: 1, number: 1, value: make([]byte, 500)}, 1)
	for mod := int64(2); mod < 500; mod++ {
		r.admit(fmt.Sprint(mod), &version{mod: mod, number: 1, value: make([]byte, 20_000)}, mod)
	}
	if v, _ := r.find("lease", 1, true); len(v.value) != 500 || r.values.bytes() > cacheBytes {
		t.Errorf("the small value has %d bytes, and the cache %d", len(v.value), r.values.bytes())
	}
}

// TestStaleReadIsNotCached: a version that was read before a change is not cached as the latest, even after the change
// is evicted.
func TestStaleReadIsNotCached(t *testing.T) {
	r := newRecent(DiskState{Current: 6, Keys: 1}, 0)
	old, now := version{mod: 5, create: 5, number: 1}, version{mod: 7, create: 5, number: 2}
	r.add(&keyChange{"k", now, old})
	r.admit("k", &old, 6)
	if v, _ := r.find("k", 7, false); v.mod != 7 {
		t.Errorf("revision %d has replaced a newer one", v.mod)
	}
	r.markWritten(nil, position{mod: 8}, 0)
	r.admit("k", &old, 6)
	if v, known := r.find("k", 7, false); known {
		t.Errorf("revision %d is mistaken for the latest", v.mod)
	}
	r.admit("k", &now, 7)
	if v, _ := r.find("k", 7, false); v.mod != 7 {
		t.Error("a version that was read after all changes is not kept")
	}
}

// TestKeyIndex compares the index with a map.
func TestKeyIndex(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	x, want := newKeyIndex(0), map[string]int64{}
	x.first = 1<<16 - 20 // the numbers of chunks wrap around
	for step := int64(1); step < 50_000; step++ {
		key := fmt.Sprintf("%0*d", 1+r.IntN(2)*r.IntN(2)*5000, r.IntN(300))
		e := x.find(key)
		if (e == nil) != (want[key] == 0) || e != nil && e.position().mod != want[key] {
			t.Fatalf("step %d: %.20s has %v, want revision %d", step, key, e != nil, want[key])
		}
		switch n := r.IntN(10); {
		case n == 0 && len(x.chunks) > 0:
			x.recycleOldest(func(e indexEntry) (keep bool) {
				if keep = r.IntN(2) == 0; !keep {
					delete(want, string(e.key()))
				}
				return keep
			})
		case n < 3 && e != nil:
			x.remove(key)
			delete(want, key)
		default:
			if e == nil {
				e = x.add(key)
			}
			e.set(&version{mod: step})
			want[key] = step
		}
		if x.used != len(want) || x.live > x.size {
			t.Fatalf("step %d: %d keys, want %d; %d of %d bytes are live", step, x.used, len(want), x.live, x.size)
		}
	}
}

// TestPointReadsBesideWrites: while the backlog is written in the background and the index evicts, reads of the latest
// and of older revisions, of the changes and of counts get what a store gives that has all keys cached.
func TestPointReadsBesideWrites(t *testing.T) {
	long.Sweep(t)
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 0))
		d := &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << (9 + seed), background: true}
		s, reference := openBulk(t, d, int64(seed%3)*10_000), newStore()
		var readers sync.WaitGroup
		for range 150 {
			var batch []balsa.Entry[Command, Response]
			for range 1 + r.IntN(8) {
				c := put(fmt.Sprintf("%060d", r.IntN(150)), fmt.Sprint(r.Int()))
				if r.IntN(4) == 0 {
					c = del(string(c.Put.Key))
				}
				applyOne(reference, c)
				batch = append(batch, balsa.NewEntry[Command, Response](0, 0, c, nil))
			}
			if err := s.Apply(slices.Values(batch)); err != nil {
				t.Fatal(err)
			}
			own := rand.New(rand.NewPCG(r.Uint64(), 0))
			readers.Go(func() { comparePointReads(t, own, s, reference) })
			if r.IntN(4) == 0 {
				readers.Wait()
			}
		}
		if readers.Wait(); s.Hash() != reference.Hash() {
			t.Errorf("seed %d: the stores differ", seed)
		}
	}
}

func comparePointReads(t *testing.T, r *rand.Rand, s, reference *Store) {
	for range 20 {
		current, _ := s.Revision()
		request := RangeRequest{
			Key: fmt.Appendf(nil, "%060d", r.IntN(150)), Revision: max(1, current-r.Int64N(2)*r.Int64N(60)),
		}
		if r.IntN(200) == 0 {
			request.RangeEnd, request.Limit = []byte{0}, 1
		}
		got, err := s.Range(request)
		want, _ := reference.Range(request)
		if err != nil || got.Count != want.Count || kvsString(got.KVs) != kvsString(want.KVs) {
			t.Errorf("%+v: got %+v, %v, want %+v", request, got, err, want)
		}
		var events [2]bytes.Buffer
		for i, store := range []*Store{s, reference} {
			err = errors.Join(err, store.EventsIn("", "", request.Revision, request.Revision, nil, func(e *Event) bool {
				fmt.Fprintln(&events[i], *e)
				return true
			}))
		}
		if err != nil || events[0].String() != events[1].String() {
			t.Errorf("revision %d has %s%v, want %s", request.Revision, &events[0], err, &events[1])
		}
	}
}

// TestBacklogIsWrittenDuringABatch: a key that is written and evicted between two commands is found on the disk.
func TestBacklogIsWrittenDuringABatch(t *testing.T) {
	s := openBulk(t, &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 20}, 0)
	putKeys(s, "k", 2, 1)
	err := s.Apply(slices.Values([]logEntry{
		balsa.NewEntry(0, 0, put("k0", "opens a reader"), func(Response) { s.backend.writeBacklog() }),
		balsa.NewEntry[Command, Response](0, 0, put("k1", "again"), nil),
	}))
	if got, _ := s.Range(RangeRequest{Key: b("k1")}); err != nil || got.KVs[0].Version != 2 {
		t.Errorf("got %+v, %v", got, err)
	}
}

// TestCompactionIsWrittenAtOnce: otherwise a trim could reach the disk first, and after a crash, versions that reads
// may see would be missing.
func TestCompactionIsWrittenAtOnce(t *testing.T) {
	d := &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 20}
	s := openBulk(t, d, 1<<20)
	for range 3 {
		putKeys(s, "k", 1, 1)
	}
	if mustApply(s, compact(4)); d.State().Compacted != 4 || d.Trimmed() == 0 {
		t.Errorf("the disk is compacted at %d, and has trimmed %d bytes", d.State().Compacted, d.Trimmed())
	}
}

// TestEventsOfAPartlyDroppedRevision: the tail does not serve a revision of which it has only the end.
func TestEventsOfAPartlyDroppedRevision(t *testing.T) {
	const keys = 2000
	s := openBulk(t, &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 10}, 1<<20)
	var ops []Op
	for i := range keys {
		ops = append(ops, putOp(fmt.Sprint(i), strings.Repeat("v", 5<<10)))
	}
	mustApply(s, txn(TxnRequest{Success: ops}))
	n := 0
	if err := s.EventsIn("", "", 2, 2, nil, func(*Event) bool { n++; return true }); err != nil || n != keys {
		t.Errorf("%d of %d events: %v", n, keys, err)
	}
}

// TestRangesBesideAStalledDisk: Apply waits for the disk even if reads keep the backlog short, and reads continue.
func TestRangesBesideAStalledDisk(t *testing.T) {
	d := &bulkMemDisk{memDisk: newMemDisk(), bytes: 10 << 10}
	s, stalls := openBulk(t, d, 1<<20), 0
	count := func() {
		got, err := s.Range(RangeRequest{Key: b("k"), RangeEnd: b("l"), CountOnly: true})
		if err != nil || got.Count != got.Revision-1 {
			t.Errorf("%d keys at revision %d: %v", got.Count, got.Revision, err)
		}
	}
	d.stall = func() { stalls++; count() }
	for i := range 30 {
		putKeys(s, fmt.Sprint("k", i, "-"), 2, 1<<10)
		count()
	}
	if stalls < 5 {
		t.Errorf("Apply has waited %d times for 60 KiB", stalls)
	}
}

// TestBacklogIsBounded: Apply waits for a disk that is stuck on the previous batch.
func TestBacklogIsBounded(t *testing.T) {
	d := &bulkMemDisk{memDisk: newMemDisk(), bytes: 10 << 10, background: true}
	s := openBulk(t, d, 1<<20)
	putKeys(s, "first", 1, 1)
	d.beforeCommit = func() error {
		s.backend.backlog.mu.Lock()
		defer s.backend.backlog.mu.Unlock()
		if s.backend.backlog.bytes > (backlogBulks+1)*d.bytes {
			return fmt.Errorf("%d bytes wait", s.backend.backlog.bytes)
		}
		return nil
	}
	putKeys(s, "k", 1000, 1<<10)
	if err := s.Sync(); err != nil || d.commits.Load() < 20 || d.commits.Load() > 250 || d.State().Keys != 1001 {
		t.Errorf("the disk has %d keys from %d batches: %v", d.State().Keys, d.commits.Load(), err)
	}
}

// TestFailedBacklogStopsTheStore: nothing is applied, synced or scanned after a batch has failed to be written.
func TestFailedBacklogStopsTheStore(t *testing.T) {
	d := &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 20}
	s, full := openBulk(t, d, 1<<20), errors.New("full")
	putKeys(s, "k", 5, 1)
	d.beforeCommit = func() error { return full }
	_, scan := s.Range(RangeRequest{Key: b("k"), RangeEnd: b("l")})
	d.beforeCommit = nil
	apply := s.Apply(slices.Values([]logEntry{{Command: put("a", "1")}}))
	if sync := s.Sync(); !errors.Is(scan, full) || !errors.Is(apply, full) || !errors.Is(sync, full) {
		t.Errorf("scan: %v; Apply: %v; Sync: %v", scan, apply, sync)
	}
}

// TestValuesAreEvictedForKeys: a cache that is full of values stays within its limit while the index grows.
func TestValuesAreEvictedForKeys(t *testing.T) {
	const limit = 1 << 20
	for _, how := range []string{"written", "read"} {
		r := newRecent(DiskState{Current: 1 << 20}, limit)
		for i := range int64(200) {
			r.admit(fmt.Sprint("value", i), &version{mod: 1 + i, number: 1, value: make([]byte, 10<<10)}, 1<<20)
		}
		for i := range int64(5000) {
			if key := fmt.Sprintf("%050d", i); how == "read" {
				r.admit(key, &version{mod: 1000 + i, number: 1}, 1<<20)
			} else {
				r.add(&keyChange{key: key, now: version{mod: 2<<20 + i, number: 1}})
				r.markWritten(nil, position{2<<20 + i, 1}, 0)
			}
		}
		if held := r.index.bytes() + r.values.bytes() + r.filter.bytes(); held > limit {
			t.Errorf("after keys were %s the cache has %d bytes of %d", how, held, limit)
		}
	}
}

// TestLongKeysThatAreRead: caching a long key evicts enough short keys, even if nothing is written.
func TestLongKeysThatAreRead(t *testing.T) {
	const limit, long = 4 << 20, 512 << 10
	r := newRecent(DiskState{Current: 1 << 20}, limit)
	for i := range int64(30_000) {
		r.admit(fmt.Sprintf("%050d", i), &version{mod: 1 + i, number: 1}, 1<<20)
	}
	for i := range int64(20) {
		r.admit(fmt.Sprint(i, strings.Repeat("k", long)), &version{mod: 1<<19 + i, number: 1}, 1<<20)
		if r.index.bytes() > limit {
			t.Fatalf("after %d long keys the index has %d bytes of %d", i+1, r.index.bytes(), limit)
		}
	}
}

// TestSparseIndexShrinksInSteps: reads and Apply would wait while one write moves all keys that still exist.
func TestSparseIndexShrinksInSteps(t *testing.T) {
	r := newRecent(DiskState{Current: 1}, 1<<30)
	r.index.chunkBytes = 128
	for i := range 2000 {
		r.index.add(fmt.Sprint(i)).set(&version{mod: 1, number: 1})
	}
	for i := 400; i < 2000; i++ {
		r.index.remove(fmt.Sprint(i))
	}
	for writes := 0; r.index.isSparse(); writes++ {
		first := r.index.first
		if r.markWritten(nil, position{mod: 2}, 0); r.index.first-first > 32 || writes > 100 {
			t.Fatalf("write %d has moved %d chunks", writes, r.index.first-first)
		}
	}
}

// TestIndexOfALargeCommand: a Disk without Undo gets a command in one batch, so all its keys are in the index, however
// small the cache is.
func TestIndexOfALargeCommand(t *testing.T) {
	const keys = 70_000
	x := newKeyIndex(0)
	x.chunkBytes = 64 // one key each, as with keys of 2 KiB
	for i := range int64(keys) {
		x.add(fmt.Sprint(i)).set(&version{mod: i})
	}
	for i := range int64(keys) {
		if e := x.find(fmt.Sprint(i)); e == nil || e.position().mod != i {
			t.Fatalf("key %d is lost", i)
		}
	}
}

// expectEvents checks the revisions of the events of [key, end), from a revision on.
func expectEvents(t *testing.T, s *Store, key, end string, from int64, want ...int64) {
	t.Helper()
	var got []int64
	err := s.EventsIn(key, end, from, s.current, nil, func(e *Event) bool {
		if e.Key >= key && e.Key < end {
			got = append(got, e.Now.ModRevision)
		}
		return true
	})
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("[%q, %q) from revision %d: events at %v, want %v: %v", key, end, from, got, want, err)
	}
}

// TestEventsOfOneKeyEndAtItsLastChange renames changes in the tail, which only a scan can notice.
func TestEventsOfOneKeyEndAtItsLastChange(t *testing.T) {
	s := openBulk(t, &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 20}, 1<<20)
	mustApply(s, put("quiet", "v"))
	putKeys(s, "k", 2, 1)
	s.backend.recent.tail.at(position{mod: 3}).key = "quiet"
	s.backend.recent.tail.at(position{mod: 4}).key = "absent"
	expectEvents(t, s, "quiet", "quiet\x00", 2, 2)
	expectEvents(t, s, "quiet", "quiet\x00", 3)
	expectEvents(t, s, "absent", "absent\x00", 2)
	expectEvents(t, s, "absent", "quiet\x00", 2, 2, 3, 4)
}

// TestEventsOfAKeyOutsideTheIndex: the key was evicted, deleted, or last changed before a restart.
func TestEventsOfAKeyOutsideTheIndex(t *testing.T) {
	d := &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 20}
	s, err := Open(d, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []Command{put("k", "v"), del("k")} {
		mustApply(s, c)
		if err := s.backend.writeBacklog(); err != nil || s.backend.recent.index.find("k") != nil {
			t.Fatalf("the key is not evicted: %v", err)
		}
		expectEvents(t, s, "k", "k\x00", s.current, s.current)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	expectEvents(t, openBulk(t, d, 0), "k", "k\x00", 2, 2, 3)
}
