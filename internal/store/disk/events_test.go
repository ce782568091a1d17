package disk

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// watchedStore is a store on disk whose events a test reads.
type watchedStore struct {
	*kv.Store
	t       *testing.T
	disk    kv.Disk
	options Options
}

func newWatchedStore(t *testing.T) *watchedStore {
	return openWatchedStore(t, Options{Dir: t.TempDir(), UnsafeNoFsync: true, Deterministic: true})
}

func openWatchedStore(t *testing.T, o Options) *watchedStore {
	s := &watchedStore{t: t, options: o}
	s.restart()
	t.Cleanup(func() { s.Close() })
	return s
}

// restart opens the disk and the store anew.
func (s *watchedStore) restart() {
	if s.Store != nil {
		noError(s.t, s.Sync())
		noError(s.t, s.Close())
	}
	d, err := Open(s.options)
	noError(s.t, err)
	s.Store, s.disk = nil, d
	s.reopen()
}

// reopen drops the changes that the store has in oracle, as a restart does.
func (s *watchedStore) reopen() {
	if s.Store != nil {
		noError(s.t, s.Sync())
	}
	var err error
	s.Store, err = kv.Open(s.disk, 1<<20)
	noError(s.t, err)
}

func applyCommands(t testing.TB, s *kv.Store, n int, command func(i int) kv.Command) {
	entries := make([]balsa.Entry[kv.Command, kv.Response], n)
	for i := range entries {
		entries[i].Command = command(i)
	}
	noError(t, s.Apply(slices.Values(entries)))
}

// put writes n times to that many keys of a prefix.
func (s *watchedStore) put(prefix string, n, keys int) {
	applyCommands(s.t, s.Store, n, func(i int) kv.Command {
		return kv.Command{Put: &kv.PutRequest{Key: fmt.Appendf(nil, "%s%05d", prefix, i%keys), Value: []byte("x")}}
	})
}

func (s *watchedStore) apply(c kv.Command) {
	applyCommands(s.t, s.Store, 1, func(int) kv.Command { return c })
}

func (s *watchedStore) delete(key, end string) {
	s.apply(kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end)}})
}

func (s *watchedStore) compact(revision int64) {
	s.apply(kv.Command{Compact: &kv.CompactRequest{Revision: revision}})
	noError(s.t, s.Sync())
	for s.Trim() {
	}
}

// eventsIn returns up to limit events of a range.
func eventsIn(t *testing.T, s *kv.Store, key, end string, from, to int64, limit int) (events []kv.Event) {
	noError(t, s.EventsIn(key, end, from, to, nil, func(e *kv.Event) bool {
		if e.Key >= key && (end == "" || e.Key < end) {
			events = append(events, *e)
		}
		return len(events) < limit
	}))
	return events
}

// TestResumeCost: ten times the history does not make a resumed watch slower. Each shape writes n changes before the
// watch's start revision, after it, or both.
func TestResumeCost(t *testing.T) {
	long.Sweep(t)
	type write func(s *watchedStore, n int)
	nothing := func(*watchedStore, int) {}
	busy := func(s *watchedStore, n int) { s.put("busy/", n, 500) }
	versions := func(s *watchedStore, n int) { s.put("w/", n, 3) }
	deleted := func(s *watchedStore, n int) { s.churn("w/x", n) }
	for name, shape := range map[string]struct {
		before, after write
		compact       bool
	}{
		"other keys' history": {nothing, busy, false},
		"many quiet keys":     {func(s *watchedStore, _ int) { s.put("w/", 2000, 2000) }, busy, false},
		"more quiet keys": {
			func(s *watchedStore, n int) { s.put("w/", n, n) }, func(s *watchedStore, _ int) { busy(s, 500) }, false},
		"old versions":       {versions, busy, false},
		"compacted versions": {versions, busy, true},
		"compacted neighbors": {func(s *watchedStore, n int) {
			s.put("v/", n/2, n)
			s.put("x/", n/2, n)
			s.delete("v/", "y")
		}, busy, true},
		"deleted keys":   {deleted, busy, false},
		"compacted keys": {deleted, busy, true},
		"one large revision": {
			func(s *watchedStore, n int) { s.put("x/", n, n) },
			func(s *watchedStore, _ int) { s.delete("x/", "y") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			steps := func(n int) (key, prefix int64) {
				s := newWatchedStore(t)
				shape.before(s, n)
				s.put("w/", 1, 1)
				from, _ := s.Revision()
				if shape.compact {
					s.compact(from)
				}
				shape.after(s, n)
				s.put("w/", 30, 3)
				s.reopen()
				read := func(key, end string, want int) int64 {
					return countSteps(s.disk, func() {
						if got := eventsIn(t, s.Store, key, end, from, math.MaxInt64, 100); len(got) != want {
							t.Errorf("%d events of %s, want %d", len(got), key, want)
						}
					})
				}
				return read("w/00000", "w/00000\x00", 11), read("w/", "w0", 31)
			}
			key, prefix := steps(2500)
			key10, prefix10 := steps(25000)
			t.Logf("a key takes %d and %d steps, and a prefix %d and %d", key, key10, prefix, prefix10)
			if key10 > key*3/2 || prefix10 > prefix*3/2 {
				t.Error("the cost grows with the history")
			}
		})
	}
}

// TestReplayWindowCost: the first events of a key cost no more if ten times as many follow. Otherwise a replay, which
// reads one window at a time, would take quadratic time.
func TestReplayWindowCost(t *testing.T) {
	key := strings.Repeat("k", 500)
	steps := func(n int) int64 {
		s := newWatchedStore(t)
		s.put(key, n, 1)
		s.reopen()
		return countSteps(s.disk, func() { eventsIn(t, s.Store, key+"00000", key+"00000\x00", 1, math.MaxInt64, 100) })
	}
	if few, many := steps(1500), steps(15000); many > few*3/2 {
		t.Errorf("%d and %d steps", few, many)
	}
}

// TestEventsIn compares the events of random ranges, on disk and in oracle, with a filtered scan of all events. Long
// keys make a key scan reach its limit.
func TestEventsIn(t *testing.T) {
	long.Sweep(t)
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 0))
		key := func() string {
			i := random.IntN(1 + random.IntN(12))
			return fmt.Sprintf("%c%s", 'b'+i/2, strings.Repeat("\x00", i%2*(1+int(seed%2)*20000)))
		}
		commands := make([]kv.Command, 400)
		for i := range commands {
			ops := []kv.Op{
				{DeleteRange: &kv.DeleteRangeRequest{Key: []byte(key()), RangeEnd: []byte{0}}},
				{Put: &kv.PutRequest{Key: []byte(key()), Value: fmt.Append(nil, i)}},
			}[min(1, random.IntN(8)):]
			for k := range random.IntN(60) {
				ops = append(ops, kv.Op{Put: &kv.PutRequest{Key: fmt.Append(nil, "a", k), Value: []byte("x")}})
			}
			random.Shuffle(len(ops), reflect.Swapper(ops))
			commands[i].Txn = &kv.TxnRequest{Success: ops}
		}
		const compacted = 50
		commands[100] = kv.Command{Compact: &kv.CompactRequest{Revision: compacted}}
		s, oracle := newWatchedStore(t), memdisk.NewStore()
		applyCommands(t, oracle, 400, func(i int) kv.Command { return commands[i] })
		applyCommands(t, s.Store, 380, func(i int) kv.Command { return commands[i] })
		s.reopen()
		applyCommands(t, s.Store, 20, func(i int) kv.Command { return commands[380+i] })
		all := eventsIn(t, oracle, "", "", compacted, math.MaxInt64, math.MaxInt)
		for range 60 {
			first := key()
			end := []string{first + "\x00", key(), ""}[random.IntN(3)]
			from, to := max(compacted, random.Int64N(200)), 100+random.Int64N(400)
			var want []kv.Event
			for _, e := range all {
				inRange := e.Key >= first && (end == "" || e.Key < end)
				if inRange && e.Now.ModRevision >= from && e.Now.ModRevision <= to {
					want = append(want, e)
				}
			}
			for name, store := range map[string]*kv.Store{"Pebble": s.Store, "the oracle": oracle} {
				if got := eventsIn(t, store, first, end, from, to, math.MaxInt); !reflect.DeepEqual(got, want) {
					t.Fatalf("seed %d, %s: [%.3q, %.3q) from %d to %d has %d events, which differ from the %d wanted",
						seed, name, first, end, from, to, len(got), len(want))
				}
			}
		}
	}
}
