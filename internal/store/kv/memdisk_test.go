package kv

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"slices"
	"sort"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/keyorder"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// memDisk is a minimal in-memory Disk: a list of all versions, in revision order. It gives the guarantees of package
// internal/store/disk, and can simulate a crash that loses everything unsynced.
type memDisk struct {
	Disk // nil: a model has no files, so it has no bulk load, checkpoints or repair

	mu      *sync.Mutex
	now     *memState
	durable *memState // what survives a crash
	name    **memDisk // the one in use
}

type memState struct {
	DiskState
	versions []memVersion
	notes    map[string][]byte
	trimmed  int64
}

type memVersion struct {
	key string
	Stored
}

func newMemDisk() *memDisk {
	d := &memDisk{mu: &sync.Mutex{}, now: emptyMemState(), durable: emptyMemState(), name: new(*memDisk)}
	*d.name = d
	return d
}

func emptyMemState() *memState {
	return &memState{DiskState: DiskState{Current: 1, Compacted: -1}, notes: map[string][]byte{}}
}

func (s *memState) clone() *memState {
	c := *s
	c.versions, c.notes = slices.Clone(s.versions), maps.Clone(s.notes)
	return &c
}

func (d *memDisk) state() *memState {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.now
}

func (d *memDisk) State() DiskState { return d.state().DiskState }

func (d *memDisk) Notes(visit func(string, []byte) error) error {
	notes := d.state().notes
	for _, name := range slices.Sorted(maps.Keys(notes)) {
		if err := visit(name, notes[name]); err != nil {
			return err
		}
	}
	return nil
}

func (d *memDisk) Commit(b *DiskBatch) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.now.clone()
	s.DiskState = b.State
	for _, c := range b.Changes {
		now := c.Now
		now.Value = bytes.Clone(now.Value)
		if now.Length != len(now.Value) {
			return errors.New("a change without its value")
		}
		s.versions = append(s.versions, memVersion{c.Key, now})
	}
	sort.SliceStable(s.versions, func(i, j int) bool {
		return s.versions[i].position().before(s.versions[j].position())
	})
	for _, n := range b.Notes {
		if s.notes[n.Name] = bytes.Clone(n.Value); len(n.Value) == 0 {
			delete(s.notes, n.Name)
		}
	}
	d.now = s
	return nil
}

func (d *memDisk) CommitNow(b *DiskBatch) error { return d.Commit(b) }

// Bulk makes each Apply commit.
func (*memDisk) Bulk() (bytes int, background bool) { return 0, false }

func (*memDisk) AwaitRoom(int) error { return nil }
func (*memDisk) SortDir() string     { return "" }
func (*memDisk) Untouched() bool     { return false }
func (*memDisk) CacheMisses() int64  { return 0 }

func (d *memDisk) Undo() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.now.clone()
	s.versions = slices.DeleteFunc(s.versions, func(v memVersion) bool { return v.ModRevision > s.Current })
	d.now = s
	return nil
}

func (v *memVersion) position() position { return position{v.ModRevision, v.Sub} }

func (d *memDisk) Sync() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.durable = d.now
	return nil
}

func (d *memDisk) Trim(floor int64, n int) (more bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.now.clone()
	newest := map[string]position{}
	for i := range s.versions {
		if v := &s.versions[i]; v.ModRevision <= floor {
			newest[v.key] = v.position()
		}
	}
	s.versions = slices.DeleteFunc(s.versions, func(v memVersion) bool {
		gone := v.ModRevision <= floor &&
			(v.position() != newest[v.key] || v.Version.Version == 0 && v.ModRevision < floor)
		if gone && n <= 0 {
			more = true
			return false
		}
		if gone {
			n--
			s.trimmed += v.Bytes(len(v.key))
		}
		return gone
	})
	d.now = s
	return more, nil
}

func (d *memDisk) Trimmed() int64 { return d.state().trimmed }

func (d *memDisk) Successor() (Disk, error) {
	return &memDisk{mu: d.mu, now: emptyMemState(), durable: emptyMemState(), name: d.name}, nil
}

func (d *memDisk) Succeed() error {
	*d.name = d
	return d.Sync()
}

func (d *memDisk) Close() error { return nil }

func (d *memDisk) Read() (DiskReader, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return &memReader{memState: d.now}, nil
}

type memReader struct {
	*memState
	locate func() // sets the value of the version that Walk is visiting
}

func (r *memReader) Close() error { return nil }

// versionsIn returns the versions of the keys in [from, end), sorted by key and then oldest first.
func (r *memReader) versionsIn(from, end string) []memVersion {
	found := slices.DeleteFunc(slices.Clone(r.versions),
		func(v memVersion) bool { return v.key < from || end != "" && v.key >= end })
	slices.SortStableFunc(found, func(a, b memVersion) int { return cmp.Compare(a.key, b.key) })
	return found
}

func (r *memReader) newest(from, end string, revision int64) (found []memVersion) {
	for _, v := range r.versionsIn(from, end) {
		switch n := len(found); {
		case v.ModRevision > revision:
		case n > 0 && found[n-1].key == v.key:
			found[n-1] = v
		default:
			found = append(found, v)
		}
	}
	return found
}

// scratchCopy returns a copy that the next call may overwrite, to catch callers that retain it.
func scratchCopy(v *memVersion, value bool) ([]byte, *Stored) {
	s := v.Stored
	if s.Value = bytes.Clone(s.Value); !value {
		s.Value = nil
	}
	return []byte(v.key), &s
}

func scribble(key []byte, s *Stored) {
	for i := range key {
		key[i] = '?'
	}
	for i := range s.Value {
		s.Value[i] = '?'
	}
}

func (r *memReader) each(all []memVersion, value bool, visit func([]byte, *Stored) bool) error {
	for i := range all {
		key, s := scratchCopy(&all[i], value)
		more := visit(key, s)
		if scribble(key, s); !more {
			break
		}
	}
	return nil
}

func (r *memReader) Find(key string, revision int64, value bool) (Stored, bool, error) {
	found := r.newest(key, key+"\x00", revision)
	if len(found) == 0 {
		return Stored{}, false, nil
	}
	_, s := scratchCopy(&found[0], value)
	return *s, true, nil
}

func (r *memReader) existing(from, end string, revision int64) []memVersion {
	return slices.DeleteFunc(r.newest(from, end, revision), func(v memVersion) bool { return v.Version.Version == 0 })
}

func (r *memReader) Scan(from, end string, revision int64, value bool, visit func([]byte, *Stored) bool) error {
	return r.each(r.existing(from, end, revision), value, visit)
}

func (r *memReader) Count(from, end string, revision int64) (int64, error) {
	return int64(len(r.existing(from, end, revision))), nil
}

// since returns the versions of the keys from a key on that were not superseded at or before the floor.
func (r *memReader) since(floor int64, from string) (found []memVersion) {
	for _, v := range r.versionsIn(from, "") {
		if n := len(found); n > 0 && found[n-1].key == v.key && v.ModRevision <= floor {
			found = found[:n-1]
		}
		found = append(found, v)
	}
	return found
}

func (r *memReader) Walk(floor int64, visit func([]byte, *Stored) bool) error {
	all := r.since(floor, "")
	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b memVersion) int { return cmp.Compare(a.key, b.key) })
	return r.each(all, false, func(key []byte, s *Stored) bool {
		value := all[0].Value
		all = all[1:]
		r.locate = func() { s.Value = bytes.Clone(value) }
		return visit(key, s)
	})
}

func (r *memReader) Locate() (keyorder.Handle, error) {
	r.locate()
	return keyorder.Handle{}, nil
}

func (*memReader) Fetch(keyorder.Handle, int) ([]byte, error) { panic("Locate returns no handles") }

func (*memReader) NewFetcher() ValueFetcher { panic("Locate returns no handles") }

// SortBytes is so small that all but the shortest histories are read by seeks. The tests on Pebble cover the windows.
func (*memReader) SortBytes() int { return 1 }

func (r *memReader) Events(
	key, end string, from, to, compacted int64, previous func(string) bool, visit func(string, *Stored, *Stored) bool,
) error {
	q := eventQuery{key: key, end: end}
	return r.Changes(from, to, true, func(k []byte, now *Stored) bool {
		changed, before := string(k), Stored{}
		if q.covers(changed) && now.Version.Version != 1 && now.ModRevision != compacted {
			before, _, _ = r.Find(changed, now.ModRevision-1, previous(changed))
		}
		return visit(changed, now, &before)
	})
}

func (r *memReader) Versions(
	floor int64, from string, mod int64, sub int32, value bool, visit func([]byte, *Stored) bool,
) error {
	all := slices.DeleteFunc(r.since(floor, from),
		func(v memVersion) bool { return v.key == from && v.position().before(position{mod, sub}) })
	return r.each(all, value, visit)
}

func (r *memReader) Changes(from, to int64, value bool, visit func([]byte, *Stored) bool) error {
	return r.each(slices.DeleteFunc(slices.Clone(r.versions),
		func(v memVersion) bool { return v.ModRevision < from || v.ModRevision > to }), value, visit)
}

func (r *memReader) Leased(lease int64, from string, visit func([]byte) bool) error {
	return r.each(r.existing(from, "", 1<<62), false, func(key []byte, s *Stored) bool {
		return s.Lease != lease || visit(key)
	})
}

// OpenPebble opens the disk of package internal/store/disk. That package imports this one, so only the external test
// package can import it: see TestMain.
var OpenPebble func(vfs.FS) (Disk, error)

// testDisk is a disk that can lose what was not synced.
type testDisk struct {
	open  func() (Disk, error)
	crash func()
	fork  func() testDisk // returns what a crash would leave, without affecting this disk
}

func simpleDisk() testDisk { return simpleDiskWith(emptyMemState()) }

func simpleDiskWith(durable *memState) testDisk {
	var used **memDisk
	start := func(durable *memState) {
		used = newMemDisk().name
		(*used).now, (*used).durable = durable.clone(), durable.clone()
	}
	start(durable)
	return testDisk{
		open:  func() (Disk, error) { return *used, nil },
		crash: func() { start((*used).durable) },
		fork:  func() testDisk { return simpleDiskWith((*used).durable) },
	}
}

// eachDisk runs a test with simple disks, and with those of package internal/store/disk.
func eachDisk(t *testing.T, test func(t *testing.T, newDisk func() testDisk)) {
	t.Run("simple", func(t *testing.T) { test(t, simpleDisk) })
	t.Run("pebble", func(t *testing.T) { test(t, pebbleDisk) })
}

func pebbleDisk() testDisk { return pebbleDiskOn(memfs.New()) }

func pebbleDiskOn(fs *memfs.FS) testDisk {
	return testDisk{
		open:  func() (Disk, error) { return OpenPebble(fs) },
		crash: func() { fs = fs.CrashClone(memfs.CrashConfig{}) },
		fork:  func() testDisk { return pebbleDiskOn(fs.CrashClone(memfs.CrashConfig{})) },
	}
}

// openEmpty returns an empty store on a new disk.
func openEmpty(t *testing.T, newDisk func() testDisk, cacheBytes int64) DurableStore {
	t.Helper()
	disk, err := newDisk().open()
	if err != nil {
		t.Fatal(err)
	}
	s, err := Open(disk, cacheBytes)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// eachStore runs a test with a store in memory, and with one on a disk of package internal/store/disk.
func eachStore(t *testing.T, test func(t *testing.T, s *Store)) {
	t.Run("memory", func(t *testing.T) { test(t, New()) })
	t.Run("pebble", func(t *testing.T) { test(t, openEmpty(t, pebbleDisk, 1<<20).Store) })
}

// eachStoreFor is eachStore for a test with a number of rounds. On Pebble they are slow, so it runs a tenth of them.
func eachStoreFor(t *testing.T, rounds int, test func(t *testing.T, s *Store, rounds int)) {
	t.Run("memory", func(t *testing.T) { test(t, New(), rounds) })
	t.Run("pebble", func(t *testing.T) { test(t, openEmpty(t, pebbleDisk, 1<<20).Store, rounds/10) })
}
