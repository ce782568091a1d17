package disk

import (
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestKeyMemory: the first store reports on its successor, because the server holds a reference only to the first.
func TestKeyMemory(t *testing.T) {
	d, err := Open(Options{Dir: "d", FS: memfs.New(), CacheBytes: 1 << 20, Deterministic: true})
	if err != nil {
		t.Fatal(err)
	}
	next, err := d.Successor()
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	state := d.State()
	batch := put(&state, nil)
	batch.Changes[0].Key = strings.Repeat("k", 100_000)
	batch.Changes = append(batch.Changes, put(&state, nil).Changes...)
	batch.State = state
	if err := errors.Join(next.Commit(batch), next.Succeed(), d.Close()); err != nil {
		t.Fatal(err)
	}
	first := d.(*store)
	if n := first.KeyMemory(); n == 0 || n > 1000 {
		t.Errorf("%d bytes with short bounds", n)
	}
	// Without the short keys around it, the long one is both bounds of a table.
	db := next.(*store).db
	if err := errors.Join(db.Set(appendKey(nil, batch.Changes[0].Key), nil, pebble.NoSync), next.Sync()); err != nil {
		t.Fatal(err)
	}
	if n := first.KeyMemory(); n < 200_000 {
		t.Errorf("%d bytes with long bounds", n)
	}
}

func TestSeparatorOfLongKeysIsShort(t *testing.T) {
	a, b := appendKey(nil, "a\xff"+strings.Repeat("x", 1000)), appendKey(nil, "b")
	if s := separator(nil, a, b); len(s) > 5 || compare(a, s) > 0 || compare(s, b) >= 0 {
		t.Errorf("%.20q", s)
	}
}
