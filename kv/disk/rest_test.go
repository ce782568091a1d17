package disk

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/kv"
)

// TestRests: work on files rests while somebody writes and it does not lag, and at no other time.
func TestRests(t *testing.T) {
	const flush, merge, ms, gb = "pebble-memtable-flush", "pebble-compaction", time.Millisecond, 1 << 30
	for _, c := range []struct {
		name        string
		before      func(*rests)
		category    vfs.DiskWriteCategory
		piece, want time.Duration
	}{
		{"a merge", func(*rests) {}, merge, 2 * ms, 3 * ms},
		{"after a pause", func(*rests) {}, merge, 100 * ms, 15 * ms},
		{"within a piece", func(*rests) {}, merge, ms / 4, 0},
		{"nobody writes", func(*rests) {}, merge, time.Second, 0},
		{"a write waits", (*rests).hurry, merge, 2 * ms, 0},
		{"some files wait", func(r *rests) { r.fitMerges(8, gb, gb) }, merge, 2 * ms, 3 * ms / 2},
		{"many files wait", func(r *rests) { r.fitMerges(12, gb, gb) }, merge, 2 * ms, 0},
		{"the store is too large", func(r *rests) { r.fitMerges(0, 2*gb, gb) }, merge, 2 * ms, 0},
		{"a flush is ahead", func(r *rests) { r.wrote(600) }, flush, 2 * ms, 6 * ms},
		{"a flush lags", func(r *rests) { r.wrote(700) }, flush, 2 * ms, 0},
		{"the manifest", func(*rests) {}, "pebble-manifest", 2 * ms, 0},
	} {
		var now, slept time.Duration
		r := &rests{now: func() time.Duration { return now }, sleep: func(d time.Duration) { slept += d }}
		r.fitMerges(0, gb, gb)
		r.wrote(0)
		c.before(r)
		now += c.piece
		if r.after(c.category, 1000); slept != c.want {
			t.Errorf("%s: a rest of %v after %v, want %v", c.name, slept, c.piece, c.want)
		}
	}
}

// TestPebbleRests: Pebble's flushes and merges go by the names that the rests know.
func TestPebbleRests(t *testing.T) {
	const keys = 500
	d, err := Open(Options{Dir: t.TempDir() + "/d", MemtableBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	var now, slept atomic.Int64
	store, r := d.(*store), d.(*store).pace.rests
	r.now = func() time.Duration { return time.Duration(now.Add(int64(time.Millisecond))) }
	r.sleep = func(time.Duration) { slept.Add(1) }
	s := &speed{t: t, d: d, state: d.State(), newest: make([]kv.Stored, keys), r: rand.New(rand.NewPCG(1, 2))}
	rests := func(what string, work func() error) {
		r.fitMerges(0, 0, 0)
		r.wrote(0)
		before := slept.Load()
		if err := work(); err != nil || slept.Load() == before {
			t.Errorf("%s has no rests: %v", what, err)
		}
	}
	for i := range 2 {
		if _, err := s.put(s.r.Perm(keys), false); err != nil {
			t.Fatal(err)
		}
		rests(fmt.Sprint("flush ", i), d.Sync)
	}
	rests("a merge", func() error { return store.db.Compact(t.Context(), []byte{0}, []byte{0xff, 0}, false) })
}
