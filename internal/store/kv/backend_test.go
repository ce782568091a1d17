package kv

import (
	"bytes"
	"errors"
	"math/rand"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

type logEntry = balsa.Entry[Command, Response]

// faultTest applies the same commands to a store with faults, to the model, and to a reference store, which has
// no faults and applies one command at a time.
type faultTest struct {
	*testing.T
	*generator
	disk      testDisk
	store     *Store
	reference *Store
	model     *model
	log       []Command // entry i+1 has command i
	want      []Response

	digests []balsa.Digest // of the reference, for entries without a caller

	applied int // how many commands the store has applied
	// The newest snapshot, as a member would have it, and how many commands it covers.
	snapshot []byte
	restored int
}

func newFaultTest(t *testing.T, disk testDisk, seed int64) *faultTest {
	o := &faultTest{
		T: t, generator: &generator{Rand: rand.New(rand.NewSource(seed))}, disk: disk,
		reference: newStore(), model: newModel(),
	}
	o.open()
	return o
}

func (o *faultTest) open() {
	o.Helper()
	disk, err := o.disk.open()
	if err != nil {
		o.Fatal(err)
	}
	store, err := Open(disk, int64(o.Intn(3))*10_000) // so that much, little and nothing is cached
	if err != nil {
		o.Fatal(err)
	}
	o.store, store.backend.partBytes = store, 1<<o.Intn(14) // from one part per change to no parts
	store.backend.backlog.bulkBytes = o.Intn(3) * o.Intn(5000)
	appliedIndex, _, err := store.Applied()
	if err != nil {
		o.Fatal(err)
	}
	if o.applied = int(appliedIndex); o.applied < o.restored {
		o.restore()
	}
}

func (o *faultTest) restore() {
	o.Helper()
	if err := o.store.Restore(bytes.NewReader(o.snapshot)); err != nil {
		o.Fatal(err)
	}
	o.applied = o.restored
}

// add appends a command to the log, and computes the expected response.
func (o *faultTest) add() {
	o.current, _ = o.reference.Revision()
	c := o.command()
	for c.Check(Limits{}) != nil {
		c = o.command()
	}
	o.log = append(o.log, roundTrip(o.T, c))
	o.want = append(o.want, o.model.apply(c))
	o.digests = append(o.digests, digestOf(o.T, o.reference, c))
}

// apply applies all unapplied commands to the store, in one batch.
func (o *faultTest) apply() {
	o.Helper()
	var batch []balsa.Entry[Command, Response]
	got, digests := make([]Response, len(o.log)), make([]balsa.Digest, len(o.log))
	for i := o.applied; i < len(o.log); i++ {
		e := balsa.NewEntry(balsa.Index(i+1), 1, o.log[i], func(r Response) { got[i] = r })
		batch = append(batch, e.CaptureDigest(&digests[i]))
	}
	if err := o.store.Apply(slices.Values(batch)); err != nil {
		o.Fatal(err)
	}
	for i := o.applied; i < len(o.log); i++ {
		if !reflect.DeepEqual(got[i], o.want[i]) {
			o.Fatalf("entry %d: %s\n got %s\nwant %s", i+1, show(o.log[i]), show(got[i]), show(o.want[i]))
		}
		if digests[i] != o.digests[i] {
			o.Fatalf("entry %d: %s has another digest than in the reference", i+1, show(o.log[i]))
		}
	}
	o.applied = len(o.log)
}

// injectFault does one of the things that can happen to a member between two batches, such as a crash.
func (o *faultTest) injectFault() {
	o.Helper()
	switch o.Intn(12) {
	case 0:
		if err := o.store.Sync(); err != nil {
			o.Error(err)
		}
	case 1, 2:
		o.store.Trim()
	case 3:
		o.disk.crash()
		if err := o.store.Close(); err != nil { // its remaining writes are lost
			o.Error(err)
		}
		o.open()
		o.apply()
	case 4:
		o.snapshot, o.restored = snapshotOf(o.T, o.reference), len(o.log)
		o.restore()
	}
}

// compare compares all that the store reports with what the model and the reference do.
func (o *faultTest) compare() {
	o.Helper()
	compareReads(o.T, o.generator, o.store, o.model)
	if got, want := snapshotOf(o.T, o.store), snapshotOf(o.T, o.reference); !bytes.Equal(got, want) {
		o.Errorf("the snapshot has %d bytes, and that of the reference %d", len(got), len(want))
	}
	if got, want := o.store.Hash(), o.reference.Hash(); got != want {
		o.Errorf("the hash is %d, want %d", got, want)
	}
	if got, want := o.store.Counts().Keys, len(o.model.state(o.model.current)); got != want {
		o.Errorf("%d keys are counted, want %d", got, want)
	}
	if got, want := revisionsOf(o.T, o.store), o.model.history(); !reflect.DeepEqual(got, want) {
		o.Errorf("the history is\n%+v, want\n%+v", got, want)
	}
	var size int64
	o.store.Weigh("", "", 1000, func(w Weight) { size += w.Bytes })
	if size != o.store.Size() {
		o.Errorf("the size is %d, and that of all keys %d", o.store.Size(), size)
	}
	if len(o.store.pins.set) > 0 || o.store.backend.refs.Load() != 1 {
		o.Errorf("pins are left: %v, %d users", o.store.pins.set, o.store.backend.refs.Load())
	}
}

func revisionsOf(t *testing.T, s *Store) (all []Change) {
	t.Helper()
	r := s.Revisions()
	defer r.Close()
	if err := r.Each(func(c *Change) error {
		copied := *c
		copied.Now.Value = append([]byte(nil), c.Now.Value...)
		all = append(all, copied)
		return nil
	}); err != nil {
		t.Error(err)
	}
	return all
}

// TestAgainstModelWithFaults: a store responds like the model, and has the same state, for any batching and
// any faults in between.
func TestAgainstModelWithFaults(t *testing.T) {
	long.Sweep(t)
	play := func(t *testing.T, newDisk func() testDisk, from, to int64) {
		for seed := from; seed < to; seed++ {
			playWithFaults(t, newDisk(), seed)
		}
	}
	t.Run("simple", func(t *testing.T) { play(t, simpleDisk, 0, 40) })
	t.Run("pebble", func(t *testing.T) { play(t, pebbleDisk, 0, 5) })
	t.Run("pebble long", func(t *testing.T) {
		long.Test(t)
		play(t, pebbleDisk, 5, 40)
	})
}

func playWithFaults(t *testing.T, disk testDisk, seed int64) {
	o := newFaultTest(t, disk, seed)
	for step := range 90 {
		for range 1 + o.Intn(8) {
			o.add()
		}
		o.apply()
		if o.injectFault(); o.Intn(3) > 0 { // a comparison writes the backlog
			o.compare()
		}
		if t.Failed() {
			t.Fatalf("seed %d, step %d, after %d entries, the last of which is %s",
				seed, step, len(o.log), show(o.log[len(o.log)-1]))
		}
	}
	if err := o.store.Close(); err != nil {
		t.Error(err)
	}
}

// openStore returns a store on a disk with the state of a snapshot.
func openStore(t *testing.T, newDisk func() testDisk, snapshot []byte) *Store {
	t.Helper()
	s := openEmpty(t, newDisk, 100_000)
	if err := s.Restore(bytes.NewReader(snapshot)); err != nil {
		t.Fatal(err)
	}
	return s
}

// TestRestoreClosesOldDiskAfterReads: a read and a snapshot in flight continue with the old disk. It is closed after
// them.
func TestRestoreClosesOldDiskAfterReads(t *testing.T) { eachDisk(t, restoreClosesOldDiskAfterReads) }

func restoreClosesOldDiskAfterReads(t *testing.T, newDisk func() testDisk) {
	old := snapshotOf(t, largeStore())
	s := openStore(t, newDisk, old)
	want := dump(t, s, 0)
	write, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	v := s.begin()
	v.pause()
	s.mu.RUnlock()

	other := largeStore()
	mustApply(other, del("\x00", "\x00"))
	mustApply(other, put("new", ""))
	mustApply(other, compact(other.current))
	before := s.backend
	if err := s.Restore(bytes.NewReader(snapshotOf(t, other))); err != nil {
		t.Fatal(err)
	}
	if got := dump(t, s, 0); !strings.HasPrefix(got, "new=@") {
		t.Errorf("a new read sees %s", got)
	}
	s.mu.RLock()
	var kvs []KeyValue
	v.scan([]byte{0}, []byte{0}, v.current, true, func(key string, ver *version) bool {
		kvs = append(kvs, ver.keyValue([]byte(key)))
		return true
	})
	v.end()
	if kvsString(kvs) != want || v.err != nil {
		t.Errorf("a read in flight does not see the old state: %v", v.err)
	}
	if before.refs.Load() != 1 {
		t.Errorf("the old disk has %d references, want 1 for the unwritten snapshot", before.refs.Load())
	}
	var out bytes.Buffer
	if err := write(&out); err != nil || !bytes.Equal(out.Bytes(), old) {
		t.Errorf("the snapshot from before does not have the old state: %v", err)
	}
	<-before.done
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if _, err := s.Range(RangeRequest{Key: b("x"), RangeEnd: b("y")}); !errors.Is(err, errClosed) {
		t.Errorf("a read of a closed store: %v", err)
	}
}

// TestRestoreOfATruncatedSnapshot: it leaves the state as it was, on each disk.
func TestRestoreOfATruncatedSnapshot(t *testing.T) { eachDisk(t, restoreOfATruncatedSnapshot) }

func restoreOfATruncatedSnapshot(t *testing.T, newDisk func() testDisk) {
	s := openStore(t, newDisk, snapshotOf(t, storeOf(put("a", "1"), put("b", "2"))))
	want := s.Hash()
	good := snapshotOf(t, storeOf(put("a", "1"), put("b", "2"), put("c", "3"), del("a"), put("a", "4")))
	for n := range len(good) {
		if err := s.Restore(bytes.NewReader(good[:n])); err == nil || s.Hash() != want {
			t.Fatalf("the first %d of %d bytes are restored: %v", n, len(good), err)
		}
	}
	if err := s.Restore(bytes.NewReader(good)); err != nil || s.Hash() == want {
		t.Error(err)
	}
}

// countingDisk counts the readers that are open.
type countingDisk struct {
	Disk
	open *int
}

type countingReader struct {
	DiskReader
	open *int
}

func (d countingDisk) Read() (DiskReader, error) {
	r, err := d.Disk.Read()
	*d.open++
	return countingReader{r, d.open}, err
}

func (r countingReader) Close() error {
	*r.open--
	return r.DiskReader.Close()
}

// TestFailedBatchLeavesNoReader: a disk cannot be closed while a reader is open, so the member would never shut down.
func TestFailedBatchLeavesNoReader(t *testing.T) {
	open := 0
	s, err := Open(countingDisk{newMemDisk(), &open}, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	entry := balsa.NewEntry[Command, Response](1, 1, put("a", "1"), nil)
	if err := s.Apply(slices.Values([]logEntry{entry, entry})); err == nil {
		t.Fatal("an entry is applied twice")
	}
	if open != 0 {
		t.Errorf("%d readers are open", open)
	}
}

func TestKeepsAlone(t *testing.T) {
	s := openStore(t, simpleDisk, snapshotOf(t, storeOf(put("a", "1"), put("a", "2"), compact(3))))
	defer s.Close()
	if bytes, alone := s.KeepsAlone(); !alone || bytes != s.Size() {
		t.Errorf("KeepsAlone returns %d bytes, %v", bytes, alone)
	}
}
