package disk

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestConcurrent: reads at a revision are repeatable during concurrent writes and trims, and a count matches a scan.
func TestConcurrent(t *testing.T) {
	d, err := Open(Options{
		Dir: t.TempDir() + "/d", CacheBytes: 1 << 20, MemtableBytes: 256 << 10, blockKeys: 4, recentBytesMax: 4000,
	})
	if err != nil {
		t.Fatal(err)
	}
	state := d.State()
	var mu sync.RWMutex // readers hold it to keep the floor from rising
	floor := int64(1)
	done := make(chan struct{})
	var all sync.WaitGroup
	run := func(seed uint64, f func(r *rand.Rand) error) {
		all.Go(func() {
			for r := rand.New(rand.NewPCG(seed, 0)); ; {
				select {
				case <-done:
					return
				default:
				}
				if err := f(r); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for seed := range uint64(2) {
		run(seed, func(r *rand.Rand) error {
			mu.RLock()
			defer mu.RUnlock()
			return checkCount(d, r, floor)
		})
	}
	run(9, func(r *rand.Rand) error {
		mu.Lock()
		floor = max(floor, d.State().Current-r.Int64N(30))
		mu.Unlock()
		_, err := d.Trim(floor, 1+r.IntN(100))
		return err
	})
	r := rand.New(rand.NewPCG(1, 1))
	newest := map[string]kv.Stored{}
	for range 3000 {
		b := &kv.DiskBatch{}
		state.Current++
		for sub := range int32(1 + r.IntN(4)) {
			key := fmt.Sprintf("%03d", r.IntN(400))
			c := kv.DiskChange{Key: key, Before: newest[key], Now: kv.Stored{Sub: sub}}
			c.Now.ModRevision = state.Current
			if c.Before.Version.Version == 0 || r.IntN(2) == 0 {
				c.Now.CreateRevision, c.Now.Version.Version = state.Current, 1
				c.Now.Value, c.Now.Length = []byte(key), len(key)
			}
			newest[key] = c.Now
			b.Changes = append(b.Changes, c)
		}
		b.State = state
		if err := d.Commit(b); err != nil {
			t.Fatal(err)
		}
	}
	close(done)
	all.Wait()
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

// checkCount compares a count with a scan, at a revision that is not trimmed.
func checkCount(d kv.Disk, r *rand.Rand, floor int64) error {
	current := d.State().Current
	read, err := d.Read()
	if err != nil {
		return err
	}
	defer read.Close()
	revision := current - r.Int64N(current-floor+1)
	from, end := fmt.Sprintf("%03d", r.IntN(400)), fmt.Sprintf("%03d", r.IntN(400))
	scanned := int64(0)
	if err := read.Scan(from, end, revision, r.IntN(2) == 0, func([]byte, *kv.Stored) bool {
		scanned++
		return true
	}); err != nil {
		return err
	}
	counted, err := read.Count(from, end, revision)
	if err == nil && counted != scanned {
		err = fmt.Errorf("[%s, %s) has %d keys at %d, and %d are counted", from, end, scanned, revision, counted)
	}
	return err
}
