package kv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/store/keyorder"
)

// scanWork counts what the readers of a scanDisk do.
type scanWork struct {
	passes, steps, seeks int
	fetches, blocks      int // a block counts unless the previous fetch has read it
}

// scanDisk is Pebble with another size of the sort buffer.
type scanDisk struct {
	Disk
	scanWork
	sortBytes int
	onStep    func()
	fetchErr  error

	fetching        sync.Mutex // guards fetches and blocks
	readers, closed int
	fetchers        atomic.Int64 // that are open
}

type scanReader struct {
	DiskReader
	d   *scanDisk
	own scanFetcher
}

type scanFetcher struct {
	disk   *scanDisk
	values ValueFetcher
	last   keyorder.Handle
}

func (d *scanDisk) Read() (DiskReader, error) {
	r, err := d.Disk.Read()
	if err != nil {
		return nil, err
	}
	d.readers++
	return &scanReader{DiskReader: r, d: d, own: scanFetcher{disk: d, values: r}}, nil
}

func (r *scanReader) Close() error {
	r.d.closed++
	if r.d.fetchers.Load() > 0 {
		return errors.Join(errors.New("a reader is closed before its fetchers"), r.DiskReader.Close())
	}
	return r.DiskReader.Close()
}

func (r *scanReader) SortBytes() int { return r.d.sortBytes }

func (r *scanReader) Walk(floor int64, visit func([]byte, *Stored) bool) error {
	r.d.passes++
	return r.DiskReader.Walk(floor, func(key []byte, v *Stored) bool {
		r.d.steps++
		r.d.onStep()
		return visit(key, v)
	})
}

func (r *scanReader) Versions(
	floor int64, from string, mod int64, sub int32, value bool, visit func([]byte, *Stored) bool,
) error {
	return r.DiskReader.Versions(floor, from, mod, sub, value, func(key []byte, v *Stored) bool {
		r.d.steps++
		return visit(key, v)
	})
}

func (r *scanReader) Fetch(h keyorder.Handle, length int) ([]byte, error) {
	return r.own.Fetch(h, length)
}

func (r *scanReader) NewFetcher() ValueFetcher {
	r.d.fetchers.Add(1)
	return &scanFetcher{disk: r.d, values: r.DiskReader.NewFetcher()}
}

func (f *scanFetcher) Fetch(h keyorder.Handle, length int) ([]byte, error) {
	if f.disk.fetchErr != nil {
		return nil, f.disk.fetchErr
	}
	f.disk.fetching.Lock()
	if h.File != f.last.File || h.Block != f.last.Block {
		f.disk.blocks++
	}
	f.disk.fetches++
	f.disk.fetching.Unlock()
	f.last = h
	return f.values.Fetch(h, length)
}

func (f *scanFetcher) Close() error {
	defer f.disk.fetchers.Add(-1)
	return f.values.Close()
}

func (r *scanReader) Find(key string, revision int64, value bool) (Stored, bool, error) {
	r.d.seeks++
	return r.DiskReader.Find(key, revision, value)
}

func (r *scanReader) Changes(from, to int64, value bool, visit func([]byte, *Stored) bool) error {
	return r.DiskReader.Changes(from, to, value, func(key []byte, v *Stored) bool {
		r.d.seeks++
		return visit(key, v)
	})
}

// scanTest applies the same commands to a store on a scanDisk and to a reference on a memDisk, which is
// read in one window. TestAgainstModel checks such a store.
type scanTest struct {
	*testing.T
	*rand.Rand
	disk      *scanDisk
	store     *Store
	reference *Store
}

func newScanTest(t *testing.T, seed int64, sortBytes int) *scanTest {
	s := &scanTest{T: t, Rand: rand.New(rand.NewSource(seed)), reference: newStore()}
	disk, err := pebbleDisk().open()
	s.must(err)
	s.disk = &scanDisk{Disk: disk, sortBytes: sortBytes, onStep: func() {}}
	s.store, err = Open(s.disk, 0)
	s.must(err)
	t.Cleanup(func() { s.store.Close() })
	return s
}

func (s *scanTest) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *scanTest) apply(c Command) {
	mustApply(s.store, c)
	mustApply(s.reference, c)
}

func scanKey(i int) []byte { return fmt.Appendf(nil, "%05d", i) }

func (s *scanTest) put(key, valueBytes int, lease int64) {
	value := make([]byte, valueBytes)
	s.Read(value)
	s.apply(Command{Put: &PutRequest{Key: scanKey(key), Value: value, Lease: lease}})
}

// fill writes each key once, in random order.
func (s *scanTest) fill(keys, valueBytes int) {
	for i, key := range s.Perm(keys) {
		s.put(key, valueBytes, 0)
		if i%200 == 199 {
			s.must(s.store.Sync())
		}
	}
}

func (s *scanTest) delete(from, end int) {
	s.apply(Command{DeleteRange: &DeleteRangeRequest{Key: scanKey(from), RangeEnd: scanKey(end)}})
}

func (s *scanTest) compact(behind int64) {
	if current, compacted := s.reference.Revision(); current-behind > max(compacted, 0) {
		s.apply(Command{Compact: &CompactRequest{Revision: current - behind}})
	}
}

func (s *scanTest) list(store *Store, values bool) (all []string) {
	r := store.Revisions()
	defer r.Close()
	s.must(r.each(values, func(c *Change) error {
		numbers, crc := c.Now, uint32(0)
		if values {
			crc = crc32.ChecksumIEEE(c.Now.Value)
		}
		numbers.Value = nil
		all = append(all, fmt.Sprint(c.Key, " ", c.Sub, numbers, len(c.Now.Value), crc))
		return nil
	}))
	return all
}

func (s *scanTest) compareEach(values bool) scanWork {
	s.Helper()
	s.disk.scanWork = scanWork{}
	if want, got := s.list(s.reference, values), s.list(s.store, values); !slices.Equal(got, want) {
		s.Fatalf("with a buffer of %d bytes, %d versions differ from the %d of the reference",
			s.disk.sortBytes, len(got), len(want))
	}
	return s.disk.scanWork
}

func (s *scanTest) compareHash(revision int64) scanWork {
	s.Helper()
	s.disk.scanWork = scanWork{}
	want, err := s.reference.HashKV(revision)
	s.must(err)
	if got, err := s.store.HashKV(revision); got != want || err != nil {
		s.Fatalf("with a buffer of %d bytes, the hash is %+v, %v, want %+v", s.disk.sortBytes, got, err, want)
	}
	return s.disk.scanWork
}

func (s *scanTest) compareSnapshot() scanWork {
	s.Helper()
	s.disk.scanWork = scanWork{}
	if !bytes.Equal(snapshotOf(s.T, s.store), snapshotOf(s.T, s.reference)) {
		s.Fatal("the Raft snapshot differs from the reference's")
	}
	return s.disk.scanWork
}

// TestScanMatchesReference reads random histories in one window, in many, and by seeks.
func TestScanMatchesReference(t *testing.T) {
	long.Sweep(t)
	sizes := []int{0, 1, 127, 128, 300, 300, 1000, batchedBytesMax, batchedBytesMax + 1}
	for seed := range int64(3) {
		s, keys := newScanTest(t, seed, 0), []int{2, 40, 600}[seed%3]
		s.apply(Command{LeaseGrant: &LeaseGrantRequest{ID: -7, TTL: 60}})
		pinned := s.store.Revisions() // so that compacted versions stay on disk
		defer pinned.Close()
		for round := range 6 {
			for range 250 {
				s.put(s.Intn(keys), sizes[s.Intn(len(sizes))], -7*s.Int63n(2))
			}
			s.put(s.Intn(keys), s.Intn(2*recordChunkBytes), 0)
			s.delete(s.Intn(2)*s.Intn(keys), keys)
			s.compact([]int64{0, 1, 100, 1000}[s.Intn(4)])
			if round == 3 {
				pinned.Close()
			}
			current, compacted := s.reference.Revision()
			for _, s.disk.sortBytes = range []int{1, 6000, 1 << 20} {
				s.compareEach(true)
				s.compareEach(false)
				s.compareHash(0)
				s.compareHash(current - s.Int63n(current-max(compacted, 1)+1))
			}
			s.compareSnapshot()
		}
	}
}

// TestScanWork: an old store is read without seeks, in few passes, and each block of values about once.
func TestScanWork(t *testing.T) {
	long.Sweep(t)
	const keys, valueBytes, blocks = 4000, 500, 4000 * 500 / (8 << 10)
	s := newScanTest(t, 1, 128<<10)
	defer s.store.Revisions().Close() // prevents trimming
	s.fill(keys, valueBytes)
	s.fill(keys, valueBytes)
	s.compact(0)
	check := func(name string, got scanWork, passes, fetches int) {
		if got.seeks > 0 || got.steps != passes*keys || got.fetches != fetches || got.blocks > blocks*4/3 {
			t.Errorf("%s: %+v, want %d passes, %d fetches and about %d blocks", name, got, passes, fetches, blocks)
		}
	}
	check("Each", s.compareEach(true), 3, keys)
	check("EachSize", s.compareEach(false), 3, 0)
	s.disk.sortBytes = 8 << 20
	check("HashKV", s.compareHash(0), 1, keys)
	s.disk.sortBytes = 100
	if got := s.compareEach(true); got.passes != 1 || got.seeks == 0 {
		t.Errorf("with more than windowsMax windows: %+v", got)
	}
}

// TestSnapshotSkipsCompactedVersions: a Raft snapshot does not read what has yet to be trimmed.
func TestSnapshotSkipsCompactedVersions(t *testing.T) {
	s := newScanTest(t, 1, 0)
	defer s.store.Revisions().Close() // prevents trimming
	for i := range 3000 {
		s.put(i%2, 10, 0)
	}
	for _, behind := range []int{2800, 800, 10, 0} {
		s.compact(int64(behind))
		want := 2 + behind + behind/versionsPerRead // a read starts with the version that has ended the last
		if got := s.compareSnapshot().steps; got != want {
			t.Errorf("%d versions were read, want %d", got, want)
		}
	}
}

// measuredWindow records the size of the largest window.
type measuredWindow struct{ bytes, bytesMax int }

func (w *measuredWindow) cost(s *survivor) int  { return recordCost(s) }
func (w *measuredWindow) emit(DiskReader) error { return nil }
func (w *measuredWindow) reset()                { w.bytes = 0 }

func (w *measuredWindow) add(_ DiskReader, s *survivor) error {
	w.bytes += w.cost(s)
	w.bytesMax = max(w.bytesMax, w.bytes)
	return nil
}

// TestScanMemoryIsBounded: neither a large revision nor a large blob file overflows a sort buffer.
func TestScanMemoryIsBounded(t *testing.T) {
	const keys, sortBytes = 2000, 16 << 10
	s := newScanTest(t, 1, sortBytes)
	s.fill(keys, 500)
	s.delete(0, keys)
	v := s.store.begin()
	defer v.end()
	scan := &historyScan{ctx: t.Context(), view: &v, revision: v.current, values: true}
	measured, versions := new(measuredWindow), newVersionWindow(scan, func(*survivor) {})
	s.must(errors.Join(scan.inWindows(measured), scan.inWindows(versions)))
	if measured.bytesMax > sortBytes*9/8 || cap(versions.values) > sortBytes+batchedBytesMax {
		t.Errorf("a window has %d bytes, and a batch %d", measured.bytesMax, cap(versions.values))
	}
}

// TestScanIgnoresLaterChanges: writes, compactions and trims continue during each pass.
func TestScanIgnoresLaterChanges(t *testing.T) {
	const keys = 800
	s := newScanTest(t, 1, 8<<10)
	s.fill(keys, 200)
	s.delete(0, keys/2)
	s.fill(keys/4, 200)
	s.compact(100)
	s.disk.onStep = func() {
		if s.disk.steps%300 == 0 {
			s.put(s.Intn(keys), 200, 0)
			s.compact(0)
			s.store.Trim()
			s.must(s.store.Sync())
		}
	}
	s.compareEach(true)
	s.compareHash(0)
}

// TestScanIsCanceled: a scan ends within a step, in any pass, and the store remains usable.
func TestScanIsCanceled(t *testing.T) {
	s := newScanTest(t, 1, 4<<10)
	s.fill(400, 200)
	for last := s.compareEach(true).steps; last > 0; last -= 97 {
		ctx, cancel := context.WithCancel(t.Context())
		s.disk.steps, s.disk.onStep = 0, func() {
			if s.disk.steps == last {
				cancel()
			}
		}
		r := s.store.Revisions()
		r.SetContext(ctx)
		err := r.Each(func(*Change) error { return nil })
		r.Close()
		if err != context.Canceled || s.disk.steps != last {
			t.Errorf("canceled at step %d, it ended at step %d: %v", last, s.disk.steps, err)
		}
	}
	s.compareHash(0)
}

func TestScanReportsReadErrors(t *testing.T) {
	for _, valueBytes := range []int{200, batchedBytesMax + 1} {
		s := newScanTest(t, 1, 4<<10)
		s.fill(200, valueBytes)
		s.disk.fetchErr = errors.New("injected")
		r := s.store.Revisions()
		eachErr := r.Each(func(*Change) error { return errors.New("visited a version without its value") })
		r.Close()
		_, hashErr := s.store.HashKV(0)
		if !errors.Is(eachErr, s.disk.fetchErr) || !errors.Is(hashErr, s.disk.fetchErr) {
			t.Errorf("Each returns %v, and HashKV %v", eachErr, hashErr)
		}
	}
}

// TestHashReadsInBackground hashes in one window and in several. The first of several is discarded while its values are
// being read.
func TestHashReadsInBackground(t *testing.T) {
	s := newScanTest(t, 1, 0)
	s.fill(600, 5000)
	s.must(s.store.Sync())
	s.store.backend.backlog.background = true
	for _, s.disk.sortBytes = range []int{4 << 10, 8 << 10, 8 << 20} {
		s.compareHash(0)
	}
	s.disk.fetchErr = errors.New("injected")
	if _, err := s.store.HashKV(0); !errors.Is(err, s.disk.fetchErr) {
		t.Errorf("HashKV returns %v", err)
	}
}

// TestReadTxnSharesReader: short ranges use one reader, and long ones do not keep it.
func TestReadTxnSharesReader(t *testing.T) {
	const keys = fair.FreeKeys / 4
	s := newScanTest(t, 1, 0)
	s.fill(keys, 10)
	readers := func(ranges, keysEach int) int {
		var r TxnRequest
		for range ranges {
			r.Success = append(r.Success, Op{Range: &RangeRequest{Key: scanKey(0), RangeEnd: scanKey(keysEach)}})
		}
		s.disk.readers, s.disk.closed = 0, 0
		s.store.Measure(t.Context(), Op{Txn: &r}, 1<<30)
		_, err := s.store.ReadTxnContext(t.Context(), r)
		s.must(err)
		if s.disk.closed != s.disk.readers {
			t.Errorf("%d of %d readers are closed", s.disk.closed, s.disk.readers)
		}
		return s.disk.readers
	}
	if got := readers(20, 1); got != 2 {
		t.Errorf("short ranges have opened %d readers, want one for Measure and one for the read", got)
	}
	if got := readers(5, keys); got != 4 {
		t.Errorf("ranges that take two turns have opened %d readers, want one for each turn", got)
	}
}
