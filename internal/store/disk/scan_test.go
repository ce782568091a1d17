package disk

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

func putCommand(key string) kv.Command {
	return kv.Command{Put: &kv.PutRequest{Key: []byte(key), Value: []byte("x")}}
}

func deleteCommand(key, end string) kv.Command {
	return kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: []byte(key), RangeEnd: []byte(end)}}
}

// churn creates and deletes n keys, one after the other, as the holders of a lock do.
func (s *watchedStore) churn(prefix string, n int) {
	applyCommands(s.t, s.Store, 2*n, func(i int) kv.Command {
		key := fmt.Sprintf("%s%05d", prefix, i/2)
		return []kv.Command{putCommand(key), deleteCommand(key, "")}[i%2]
	})
}

func (s *watchedStore) compactAll() {
	s.put("z", 1, 1)
	current, _ := s.Revision()
	s.compact(current)
}

func (s *watchedStore) reader() *reader {
	noError(s.t, s.Sync())
	r, err := s.disk.(*store).newReader()
	noError(s.t, err)
	return r
}

func scanKeys(t *testing.T, r *reader, keys span, revision int64) (found []string) {
	noError(t, r.Scan(keys.from, keys.end, revision, true, func(key []byte, _ *kv.Stored) bool {
		found = append(found, string(key))
		return true
	}))
	return found
}

// rangeCalls returns each kind of call that reads the prefix q/. The first one lists it, and the last one deletes it.
func (s *watchedStore) rangeCalls() []func() {
	key, end := []byte("q/"), []byte("q0")
	read := func(r kv.RangeRequest) func() {
		return func() {
			if got, err := s.Range(r); err != nil || got.Count == 0 {
				s.t.Errorf("%+v finds %d keys: %v", r, got.Count, err)
			}
		}
	}
	return []func(){
		read(kv.RangeRequest{Key: key, RangeEnd: end}),
		read(kv.RangeRequest{Key: []byte("q/00000")}),
		read(kv.RangeRequest{Key: key, RangeEnd: end, Limit: 1}),
		read(kv.RangeRequest{Key: key, RangeEnd: end, CountOnly: true}),
		func() { s.apply(kv.Command{Txn: &kv.TxnRequest{Compare: []kv.Compare{{Key: key, RangeEnd: end}}}}) },
		func() { s.delete("q/", "q0") },
	}
}

// TestReadCost: ten times the history does not make a get, list, count, comparison or delete slower.
func TestReadCost(t *testing.T) {
	long.Sweep(t)
	for name, write := range map[string]func(s *watchedStore, n int){
		"old versions":     func(s *watchedStore, n int) { s.put("q/", n, 3) },
		"queue":            func(s *watchedStore, n int) { s.put("q/a", n, n); s.delete("q/a", "q/b") },
		"lock":             func(s *watchedStore, n int) { s.churn("q/a", n) },
		"deleted hot keys": func(s *watchedStore, n int) { s.put("q/a", n, 3); s.delete("q/a", "q/b") },
		"neighbors":        func(s *watchedStore, n int) { s.churn("p/", n/2); s.churn("r/", n/2) },
	} {
		for _, state := range []string{"fresh", "compacted", "compacted and restarted"} {
			t.Run(name+"/"+state, func(t *testing.T) {
				few, many := readCosts(t, write, 600, state), readCosts(t, write, 6000, state)
				for i := range few {
					if many[i] > few[i]*3/2+garbageMin {
						t.Fatalf("the calls take %d steps, and %d with ten times the history", few, many)
					}
				}
			})
		}
	}
}

func readCosts(t *testing.T, write func(*watchedStore, int), n int, state string) (steps []int64) {
	s := newWatchedStore(t)
	s.put("q/", 3, 3)
	write(s, n)
	s.put("q/z", 3, 3)
	if state != "fresh" {
		s.compactAll()
	}
	if strings.HasSuffix(state, "restarted") {
		s.restart()
		s.rangeCalls()[0]() // the first scan finds the garbage
	}
	s.reopen()
	for _, call := range s.rangeCalls() {
		steps = append(steps, countSteps(s.disk, call))
	}
	return steps
}

// TestScanIsBounded: not even the first scan after a restart reads the tombstones beside its range.
func TestScanIsBounded(t *testing.T) {
	s := newWatchedStore(t)
	s.put("q/", 1, 1)
	s.churn("r/", 1000)
	s.compactAll()
	s.restart()
	r := s.reader()
	defer r.Close()
	if keys := scanKeys(t, r, span{"q/", "q0"}, math.MaxInt64); len(keys) != 1 || stepsOf(r.it) > garbageMin {
		t.Errorf("keys %q take %d steps", keys, stepsOf(r.it))
	}
}

// TestReadsRemoveTombstones: gets of a deleted key cause the compaction that removes the tombstones of its versions.
func TestReadsRemoveTombstones(t *testing.T) {
	s := openWatchedStore(t, Options{Dir: t.TempDir(), UnsafeNoFsync: true})
	const versions = 2000
	s.put("q/", versions, 1)
	s.delete("q/", "q0")
	s.compactAll()
	get := func() {
		r, err := s.disk.Read()
		noError(t, err)
		_, _, err = r.Find("q/00000", math.MaxInt64, false)
		noError(t, err)
		noError(t, r.Close())
	}
	for range 2 * tombstoneStepsMin / versions {
		get()
	}
	s.Trim()
	for s.disk.(*store).reclaiming.Load() {
		runtime.Gosched()
	}
	if steps := countSteps(s.disk, get); steps > garbageMin {
		t.Errorf("a get takes %d steps", steps)
	}
}

// TestScansDuringChurn compares scans, counts and events with a model, while blocks are listed, split and merged.
func TestScansDuringChurn(t *testing.T) {
	long.Sweep(t)
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 0))
		key := func() string { return fmt.Sprintf("%02d", random.IntN(60)) }
		s := openWatchedStore(t, Options{
			Dir: t.TempDir(), UnsafeNoFsync: true, Deterministic: true, blockKeys: 6, recentBytesMax: 500 << (2 * seed),
		})
		oracle, live, keysAt := memdisk.NewStore(), map[string]bool{}, map[int64][]string{}
		floor, current, listed := int64(1), int64(1), 0
		for round := range 60 {
			old, oldRevision := s.reader(), current
			for range 50 {
				k := key()
				c := deleteCommand(k, "")
				delete(live, k)
				if random.IntN(10) < []int{9, 5, 1, 0, 3}[round/4%5] {
					c, live[k] = putCommand(k), true
				}
				s.apply(c)
				applyCommands(t, oracle, 1, func(int) kv.Command { return c })
				current, _ = s.Revision()
				keysAt[current] = slices.Sorted(maps.Keys(live))
			}
			r := s.reader()
			for range 20 {
				keys, at := span{key(), []string{key(), ""}[random.IntN(2)]}, max(floor, current-random.Int64N(150))
				checkScan(t, r, keys, at, keysAt[at])
				checkScan(t, old, keys, math.MaxInt64, keysAt[oldRevision])
				checkKeyScan(t, r, keys, at, eventsIn(t, oracle, keys.from, keys.end, at, current, math.MaxInt))
			}
			noError(t, r.Close())
			noError(t, old.Close())
			listed += checkLists(t, &s.disk.(*store).counts)
			switch random.IntN(15) {
			case 0:
				s.restart()
			case 1, 2:
				floor = max(floor, current-random.Int64N(10))
				s.compact(floor)
			}
		}
		if listed == 0 {
			t.Errorf("seed %d has listed no key", seed)
		}
	}
}

func checkScan(t *testing.T, r *reader, keys span, revision int64, all []string) {
	t.Helper()
	want := slices.DeleteFunc(slices.Clone(all), func(key string) bool { return !keys.contains([]byte(key)) })
	count, err := r.Count(keys.from, keys.end, revision)
	if got := scanKeys(t, r, keys, revision); !slices.Equal(got, want) || int(count) != len(want) || err != nil {
		t.Errorf("%q at revision %d has %d keys %q, want %q: %v", keys, revision, count, got, want, err)
	}
}

func checkKeyScan(t *testing.T, r *reader, keys span, from int64, events []kv.Event) {
	t.Helper()
	scan := keyScan{r: r, key: keys.from, end: keys.end, stop: position{mod: r.current + 1}}
	defer scan.close()
	for more := true; more; {
		var err error
		_, more, err = scan.step(position{mod: from})
		noError(t, err)
	}
	got, want := map[int64]string{}, map[int64]string{}
	for _, c := range scan.found {
		got[c.mod] = string(c.key)
	}
	for _, e := range events {
		want[e.Now.ModRevision] = e.Key
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%q from revision %d has the changes %v, want %v", keys, from, got, want)
	}
}
