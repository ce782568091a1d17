package kv

import (
	"errors"
	"math/rand"
	"reflect"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

func newLoader(compacted int64) *Loader { return NewLoader(newMemDisk(), 1<<20, compacted) }

// loadAgain makes a store from what Revisions reports about another store.
func loadAgain(t *testing.T, s *Store) *Store {
	t.Helper()
	_, compacted := s.Revision()
	return loadWith(t, s, newLoader(compacted))
}

// loadWith is loadAgain with the given loader.
func loadWith(t *testing.T, s *Store, l *Loader) *Store {
	t.Helper()
	r := s.Revisions()
	defer r.Close()
	for _, lease := range r.Leases() {
		if err := l.Lease(lease.ID, lease.TTL); err != nil {
			t.Fatal(err)
		}
	}
	l.Auth(r.Auth)
	if err := r.Each(l.Add); err != nil {
		t.Fatal(err)
	}
	loaded, err := l.Store()
	if err != nil {
		t.Fatal(err)
	}
	return loaded
}

// change returns a command that changes keys or leases. Alarms are not part of the history.
func (g *generator) change() Command {
	for {
		if c := g.command(); c.Alarm == nil {
			return c
		}
	}
}

// TestLoadedHistory: a store that is made from the history of another store is equal to it, and stays equal.
func TestLoadedHistory(t *testing.T) {
	long.Sweep(t)
	for seed := range int64(60) {
		g := &generator{Rand: rand.New(rand.NewSource(seed))}
		s := newStore()
		for range 200 {
			g.current, _ = s.Revision()
			applyOne(s, g.change())
		}
		loaded := loadAgain(t, s)
		again := restored(t, snapshotOf(t, loaded)) // the loaded store writes a valid snapshot
		for step := range 60 {
			for _, other := range []*Store{loaded, again} {
				compareStores(t, s, other)
			}
			if t.Failed() {
				t.Fatalf("seed %d, after %d commands more", seed, step)
			}
			g.current, _ = s.Revision()
			c := g.change()
			if c.KeepLeases != nil || c.LeaseRevoke != nil && (c.LeaseRevoke.Grant != 0 || c.LeaseRevoke.Keeper != 0) {
				continue // these depend on the lessor and on grant numbers, which are not in the history
			}
			want := applyOne(s, c)
			for _, other := range []*Store{loaded, again} {
				if got := applyOne(other, c); !reflect.DeepEqual(got, want) {
					t.Fatalf("seed %d: %s\n got %s\nwant %s", seed, show(c), show(got), show(want))
				}
			}
		}
	}
}

func compareStores(t *testing.T, a, b *Store) {
	t.Helper()
	hashA, errA := a.HashKV(0)
	hashB, errB := b.HashKV(0)
	if hashA != hashB || errA != nil || errB != nil {
		t.Errorf("the hashes are %v, %v and %v, %v", hashA, errA, hashB, errB)
	}
	if a.Size() != b.Size() {
		t.Errorf("the sizes are %d and %d", a.Size(), b.Size())
	}
	for _, l := range a.LeasesAfter(0, 99) {
		got, ok := b.Lease(l.ID)
		if !ok || got.TTL != l.TTL || !reflect.DeepEqual(a.LeaseKeys(l.ID), b.LeaseKeys(l.ID)) {
			t.Errorf("lease %v is %v, %v", l, got, ok)
		}
	}
	current, compacted := a.Revision()
	from := max(compacted, 1)
	if got, want := eventsOf(t, b, from, current), eventsOf(t, a, from, current); !reflect.DeepEqual(got, want) {
		t.Errorf("the events since %d are\n%s\nand\n%s", from, show(want), show(got))
	}
}

// TestRevisionsArePinned: Revisions reports the state at its call. Later changes are not in it, and what is
// compacted meanwhile still is.
func TestRevisionsArePinned(t *testing.T) {
	const some = 128
	g := &generator{Rand: rand.New(rand.NewSource(1))}
	s := newStore()
	fill := func(n int) {
		for range n {
			g.current, _ = s.Revision()
			applyOne(s, Command{Put: &PutRequest{Key: g.key(), Value: []byte("v")}})
		}
	}
	fill(3 * some)
	want, err := s.HashKV(0)
	if err != nil {
		t.Fatal(err)
	}
	r := s.Revisions()
	defer r.Close()
	l := newLoader(r.Compacted)
	n := 0
	err = r.Each(func(c *Change) error {
		if n++; n == some+1 {
			fill(10)
			current, _ := s.Revision()
			applyOne(s, Command{Compact: &CompactRequest{Revision: current}})
			fill(10)
		}
		return l.Add(c)
	})
	if err != nil {
		t.Fatal(err)
	}
	loaded, err := l.Store()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := loaded.HashKV(0); got != want || err != nil {
		t.Errorf("the hash is %v, %v, want %v", got, err, want)
	}
	r.Close()
	trimAll(s)
	if n := len(storedVersions(t, s)); n > 8+10 { // one for each key, and those after the compaction
		t.Errorf("%d versions are left after Close", n)
	}
}

// TestLoaderRejects: changes that no commands could have made are rejected.
func TestLoaderRejects(t *testing.T) {
	put := func(key string, revision int64, sub int32, create, number int64) Change {
		return Change{Key: key, Sub: sub, Now: Version{ModRevision: revision, CreateRevision: create, Version: number}}
	}
	deleted := func(key string, revision int64, sub int32) Change {
		return Change{Key: key, Sub: sub, Now: Version{ModRevision: revision}}
	}
	for name, c := range map[string]struct {
		compacted int64
		changes   []Change
	}{
		"no key":                          {-1, []Change{put("", 2, 0, 2, 1)}},
		"revision 1":                      {-1, []Change{put("a", 1, 0, 1, 1)}},
		"a revision is missing":           {-1, []Change{put("a", 2, 0, 2, 1), put("a", 4, 0, 2, 2)}},
		"the first revision is":           {-1, []Change{put("a", 3, 0, 3, 1)}},
		"the first after a compaction is": {5, []Change{put("a", 3, 0, 3, 1), put("a", 7, 0, 3, 2)}},
		"a change is missing":             {-1, []Change{put("a", 2, 0, 2, 1), put("b", 2, 2, 2, 1)}},
		"twice":                           {-1, []Change{put("a", 2, 0, 2, 1), put("b", 2, 0, 2, 1)}},
		"backwards":                       {5, []Change{put("a", 3, 0, 3, 1), put("b", 2, 0, 2, 1)}},
		"deleted what is not there":       {-1, []Change{deleted("a", 2, 0)}},
		"deleted twice": {-1,
			[]Change{put("a", 2, 0, 2, 1), deleted("a", 3, 0), deleted("a", 4, 0)}},
		"a delete with a value": {-1,
			[]Change{put("a", 2, 0, 2, 1), {Key: "a", Now: Version{ModRevision: 3, Value: []byte("v")}}}},
		"a compacted delete with a value": {5,
			[]Change{{Key: "a", Now: Version{ModRevision: 3, Value: []byte("v")}}}},
		"a version is missing":                  {-1, []Change{put("a", 2, 0, 2, 1), put("a", 3, 0, 2, 3)}},
		"created at another":                    {-1, []Change{put("a", 2, 0, 2, 1), put("a", 3, 0, 3, 2)}},
		"created later":                         {9, []Change{put("a", 5, 0, 6, 2)}},
		"first version created before":          {9, []Change{put("a", 5, 0, 4, 1)}},
		"a compaction of the future of numbers": {1<<62 + 1, nil},
	} {
		l := newLoader(c.compacted)
		var err error
		for i := range c.changes {
			if err = l.Add(&c.changes[i]); err != nil {
				break
			}
		}
		if err == nil {
			_, err = l.Store()
		}
		if err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	l := newLoader(-1)
	if err := errors.Join(l.Lease(7, 1)); err != nil {
		t.Fatal(err)
	}
	for _, lease := range []Lease{{ID: 7, TTL: 1}, {ID: 0, TTL: 1}, {ID: 8, TTL: 0}, {ID: 8, TTL: leaseTTLMax + 1}} {
		if l.Lease(lease.ID, lease.TTL) == nil {
			t.Errorf("lease %v is accepted", lease)
		}
	}
}

// TestLoaderKeepsKeysOfMissingLeases: a key whose lease is missing is loaded, with a lease that expires soon.
func TestLoaderKeepsKeysOfMissingLeases(t *testing.T) {
	l := newLoader(-1)
	if err := l.Add(&Change{Key: "a",
		Now: Version{ModRevision: 2, CreateRevision: 2, Version: 1, Lease: 7}}); err != nil {
		t.Fatal(err)
	}
	s, err := l.Store()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range []*Store{s, restored(t, snapshotOf(t, s))} {
		if lease, ok := s.Lease(7); !ok || lease.TTL != 60 || len(s.LeaseKeys(7)) != 1 {
			t.Errorf("the lease is %v, %v, with keys %q", lease, ok, s.LeaseKeys(7))
		}
	}
}

// TestRaise: nothing before the raised revision can be read or watched, all keys are there, and the store
// continues from the raised revision.
func TestRaise(t *testing.T) {
	for seed := range int64(20) {
		g := &generator{Rand: rand.New(rand.NewSource(seed))}
		s := newStore()
		for range 100 {
			g.current, _ = s.Revision()
			applyOne(s, g.change())
		}
		before, _ := s.Range(RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
		if err := s.Raise(1000); err != nil {
			t.Fatal(err)
		}
		for _, s := range []*Store{s, restored(t, snapshotOf(t, s)), loadAgain(t, s)} {
			current, compacted := s.Revision()
			if current != before.Revision+1000 || compacted != current {
				t.Fatalf("seed %d: at %d, compacted at %d, after revision %d",
					seed, current, compacted, before.Revision)
			}
			after, err := s.Range(RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
			if err != nil || !reflect.DeepEqual(after.KVs, before.KVs) {
				t.Fatalf("seed %d: the keys are %s, %v, want %s", seed, show(after), err, show(before))
			}
			if err := s.EventsIn("", "", current-1, current, nil, nil); err != ErrCompacted {
				t.Errorf("events before the raised revision: %v", err)
			}
			r := applyOne(s, Command{Put: &PutRequest{Key: []byte("a")}})
			if r.Err != nil || r.Put.Revision != current+1 {
				t.Errorf("the next put is %s", show(r))
			}
		}
	}
	s := newStore()
	for _, by := range []int64{-1, numberMax} {
		if s.Raise(by) == nil {
			t.Errorf("raised by %d", by)
		}
	}
}
