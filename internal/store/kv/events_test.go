package kv

import (
	"bytes"
	"errors"
	"math/rand"
	"reflect"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
)

// events returns what watchers receive for the revisions: the changes that etcd would have on disk for them.
func (m *model) events(from, to int64) (events []Event) {
	for _, c := range m.disk {
		if c.main < from || c.main > to {
			continue
		}
		e := Event{Key: c.key, Now: Version{ModRevision: c.main}}
		if !c.deleted {
			e.Now = eventVersionOf(c.kv)
		}
		if before, ok := m.state(c.main - 1)[c.key]; ok && c.main > m.compacted && e.Now.Version != 1 {
			e.Before = eventVersionOf(before)
		}
		events = append(events, e)
	}
	return events
}

func eventVersionOf(kv KeyValue) Version {
	return Version{
		Value: kv.Value, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version,
		Lease: kv.Lease,
	}
}

func eventsOf(t *testing.T, s *Store, from, to int64) (events []Event) {
	t.Helper()
	err := s.EventsIn("", "", from, to, nil, func(e *Event) bool { events = append(events, *e); return true })
	if err != nil {
		t.Fatal(err)
	}
	return events
}

// compareEvents compares a part of the history that the store reports with the model's.
func compareEvents(t *testing.T, g *generator, s *Store, m *model) {
	t.Helper()
	from := max(m.compacted, m.current-int64(g.Intn(30)))
	to := from + int64(g.Intn(40))
	if got, want := eventsOf(t, s, from, to), m.events(from, to); !reflect.DeepEqual(got, want) {
		t.Errorf("events from %d to %d, compacted at %d\n got %s\nwant %s",
			from, to, m.compacted, show(got), show(want))
	}
	wanted := func(key string) bool { return (int64(key[len(key)-1])+from)%2 == 0 }
	bare := func(e Event) Event {
		if !wanted(e.Key) {
			return Event{Key: e.Key, Now: Version{ModRevision: e.Now.ModRevision}}
		}
		return e
	}
	var got, want []Event
	err := s.EventsIn("", "", from, to, wanted, func(e *Event) bool { got = append(got, bare(*e)); return true })
	for _, e := range m.events(from, to) {
		want = append(want, bare(e))
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("wanted events from %d to %d: %v\n got %s\nwant %s", from, to, err, show(got), show(want))
	}
}

func TestEventsRejectWhatIsCompacted(t *testing.T) {
	s := storeOf(put("a", "1"), put("a", "2"), put("a", "3"), compact(3))
	if err := s.EventsIn("", "", 2, 9, nil, nil); !errors.Is(err, ErrCompacted) {
		t.Errorf("events from 2, compacted at 3: %v", err)
	}
	if got := eventsOf(t, s, 3, 9); len(got) != 2 || string(got[0].Now.Value) != "2" || got[0].Before.Version != 0 {
		t.Errorf("events from 3, compacted at 3: %s", show(got))
	}
}

// TestEventsEndEarly: after a visitor returns false it is not called again, and nothing stays pinned.
func TestEventsEndEarly(t *testing.T) {
	s := newStore()
	for range 3 * scanChunk {
		mustApply(s, put("a", "1"))
	}
	n := 0
	err := s.EventsIn("", "", 0, 1<<40, nil, func(*Event) bool { n++; return n < 2*scanChunk })
	if err != nil || n != 2*scanChunk || len(s.pins.set) > 0 {
		t.Errorf("%v after %d events, pins %v", err, n, s.pins.set)
	}
}

func TestNotify(t *testing.T) {
	s, c := newStore(), make(chan struct{}, 1)
	s.Notify(c)
	for range 3 { // unconsumed notifications block nothing
		if err := s.Apply(func(func(balsa.Entry[Command, Response]) bool) {}); err != nil {
			t.Fatal(err)
		}
	}
	<-c
	if err := s.Restore(bytes.NewReader(snapshotOf(t, newStore()))); err != nil {
		t.Fatal(err)
	}
	<-c
}

// TestFollower: a follower receives every change once, whatever is compacted meanwhile.
func TestFollower(t *testing.T) {
	for seed := range int64(30) {
		follow(t, seed, newStore(), func() {})
	}
}

// TestFollowerAfterEviction: the same holds if the changes are no longer in memory, and the disk is fully trimmed.
func TestFollowerAfterEviction(t *testing.T) { eachDisk(t, followerAfterEviction) }

func followerAfterEviction(t *testing.T, newDisk func() testDisk) {
	for seed := range int64(10) {
		s := openEmpty(t, newDisk, 1000)
		follow(t, seed, s, func() {
			for s.Trim() {
			}
			dropTail(t, s)
		})
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	}
}

// follow applies random commands, and occasionally calls meanwhile and reads from a follower.
func follow(t *testing.T, seed int64, s *Store, meanwhile func()) {
	g, m := &generator{Rand: rand.New(rand.NewSource(seed))}, newModel()
	f, at := s.Follow(), int64(1)
	for range 300 {
		g.current, _ = s.Revision()
		c := g.command()
		if c.Check(Limits{}) != nil {
			continue
		}
		applyOne(s, c)
		m.apply(c)
		if !g.chance(10) {
			continue
		}
		meanwhile()
		var got, want []Event
		next := f.Next
		if seed%2 == 1 {
			next = func(_ Previous, visit func(*Event)) (int64, error) { return nextLazily(f, meanwhile, visit) }
		}
		if now, err := next(nil, func(e *Event) { got = append(got, *e) }); err != nil || now != m.current {
			t.Fatalf("seed %d: at %d, %v, want %d", seed, now, err, m.current)
		}
		everything := &model{disk: m.changes, changes: m.changes, compacted: -1}
		want = everything.events(at+1, m.current)
		if at = m.current; !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d, revision %d\n got %s\nwant %s", seed, at, show(got), show(want))
		}
	}
}

// nextLazily is Follower.Next, but calls meanwhile before it reads the previous values.
func nextLazily(f Follower, meanwhile func(), visit func(*Event)) (int64, error) {
	var events []*Event
	var unread []UnreadValue
	revision, values, err := f.NextLazily(nil, func(e *Event, length int) {
		e = new(*e)
		if events = append(events, e); length > 0 {
			unread = append(unread, UnreadValue{Key: e.Key, Version: &e.Before, Length: length})
		}
	})
	if meanwhile(); values != nil {
		defer values.Close()
		err = errors.Join(err, values.Read(unread))
	}
	for _, e := range events {
		visit(e)
	}
	return revision, err
}

// TestLazyFollowerReadsNoDisk: the value stays readable until it is closed, despite a compaction.
func TestLazyFollowerReadsNoDisk(t *testing.T) {
	d := &bulkMemDisk{memDisk: newMemDisk(), bytes: 1 << 20}
	s, old := openBulk(t, d, 1<<20), strings.Repeat("x", cachedValueMax+1)
	mustApply(s, put("a", old))
	dropTail(t, s)
	f := s.Follow()
	mustApply(s, put("a", "new"))
	finds, got := d.finds.Load(), ""
	_, err := nextLazily(f, func() {
		finds = d.finds.Load() - finds
		mustApply(s, compact(3))
		for s.Trim() {
		}
	}, func(e *Event) { got = string(e.Before.Value) })
	if err != nil || finds != 0 || got != old || s.pins.floor(3) != 3 {
		t.Errorf("%d reads by the follower, a value of %d bytes, the pins %v, %v", finds, len(got), s.pins.set, err)
	}
}

func TestFollowerOfARestoredStore(t *testing.T) {
	donor := storeOf(put("a", "1"), put("a", "2"), put("a", "3"), compact(3))
	for _, test := range []struct {
		name string
		s    *Store
		want int
		err  error
	}{
		{"nothing is lost", storeOf(put("a", "1")), 2, nil},
		{"revision 2 is lost", newStore(), 0, ErrCompacted},
	} {
		f, n := test.s.Follow(), 0
		if err := test.s.Restore(bytes.NewReader(snapshotOf(t, donor))); err != nil {
			t.Fatal(err)
		}
		at, err := f.Next(nil, func(*Event) { n++ })
		if at != 4 || err != test.err || n != test.want {
			t.Errorf("%s: %d events, at %d, %v", test.name, n, at, err)
		}
		mustApply(test.s, put("b", "1"))
		if at, err = f.Next(nil, func(*Event) { n++ }); at != 5 || err != nil || n != test.want+1 {
			t.Errorf("%s, and later: %d events, at %d, %v", test.name, n, at, err)
		}
	}
}
