package disk

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestPauses: flushes and compactions pause only while there are writes and they do not lag.
func TestPauses(t *testing.T) {
	const flush, merge, ms, gb = pebblefmt.FlushCategory, pebblefmt.CompactionCategory, time.Millisecond, 1 << 30
	for _, c := range []struct {
		name        string
		before      func(*throttle)
		category    vfs.DiskWriteCategory
		slice, want time.Duration
	}{
		{"a compaction", func(*throttle) {}, merge, 2 * ms, 3 * ms},
		{"after a pause", func(*throttle) {}, merge, 100 * ms, 15 * ms},
		{"within a slice", func(*throttle) {}, merge, ms / 4, 0},
		{"no writes", func(*throttle) {}, merge, time.Second, 0},
		{"a write is stalled", (*throttle).suspend, merge, 2 * ms, 0},
		{"some L0 sublevels", func(r *throttle) { r.adjust(8, gb, gb) }, merge, 2 * ms, 3 * ms / 2},
		{"many L0 sublevels", func(r *throttle) { r.adjust(12, gb, gb) }, merge, 2 * ms, 0},
		{"the store is too large", func(r *throttle) { r.adjust(0, 2*gb, gb) }, merge, 2 * ms, 0},
		{"a flush is ahead", func(r *throttle) { r.recordWrite(600) }, flush, 2 * ms, 6 * ms},
		{"a flush lags", func(r *throttle) { r.recordWrite(700) }, flush, 2 * ms, 0},
		{"the manifest", func(*throttle) {}, "pebble-manifest", 2 * ms, 0},
	} {
		var now, slept time.Duration
		r := &throttle{now: func() time.Duration { return now }, sleep: func(d time.Duration) { slept += d }}
		r.adjust(0, gb, gb)
		r.recordWrite(0)
		c.before(r)
		now += c.slice
		if r.afterWrite(c.category, 1000); slept != c.want {
			t.Errorf("%s: a pause of %v after %v, want %v", c.name, slept, c.slice, c.want)
		}
	}
}

// TestPebblePauses: Pebble's flushes and compactions use the write categories that throttle expects.
func TestPebblePauses(t *testing.T) {
	const keys = 500
	d, err := Open(Options{Dir: t.TempDir() + "/d", MemtableBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	var now, slept atomic.Int64
	store, r := d.(*store), d.(*store).pace.throttle
	r.now = func() time.Duration { return time.Duration(now.Add(int64(time.Millisecond))) }
	r.sleep = func(time.Duration) { slept.Add(1) }
	s := &speed{t: t, d: d, state: d.State(), newest: make([]kv.Stored, keys), r: rand.New(rand.NewPCG(1, 2))}
	expectPauses := func(what string, work func() error) {
		r.adjust(0, 0, 0)
		r.recordWrite(0)
		before := slept.Load()
		if err := work(); err != nil || slept.Load() == before {
			t.Errorf("%s is not throttled: %v", what, err)
		}
	}
	for i := range 2 {
		if _, err := s.put(s.r.Perm(keys), false); err != nil {
			t.Fatal(err)
		}
		expectPauses(fmt.Sprint("flush ", i), d.Sync)
	}
	expectPauses("a compaction", func() error {
		return store.db.Compact(t.Context(), []byte{0}, []byte{0xff, 0}, false)
	})
}
