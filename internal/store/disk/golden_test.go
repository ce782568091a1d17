package disk

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

var update = flag.Bool("update", false, "write the golden files")

// TestGolden pins the on-disk records of a small store, which later releases must be able to read.
func TestGolden(t *testing.T) {
	d, err := Open(Options{Dir: "d", FS: memfs.New(), CacheBytes: 1 << 20, Deterministic: true})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	put := func(value string, created, mod, version, lease int64, sub int32) kv.Stored {
		return kv.Stored{Sub: sub, Length: len(value), Version: kv.Version{
			Value: []byte(value), CreateRevision: created, ModRevision: mod, Version: version, Lease: lease,
		}}
	}
	first, second := put("one", 2, 2, 1, 7, 0), put("two", 2, 3, 2, -8, 1)
	gone := kv.Stored{Version: kv.Version{ModRevision: 4}}
	for _, b := range []*kv.DiskBatch{
		{
			Changes: []kv.DiskChange{
				{Key: "a", Now: first}, {Key: "b\x00", Now: put("", 3, 3, 1, 0, 0)},
				{Key: "a", Before: first, Now: second},
			},
			Notes: []kv.DiskNote{{Name: "name", Value: []byte("value")}},
			State: kv.DiskState{Index: 5, Term: 1, Current: 3, Compacted: -1, Keys: 2, Bytes: 300},
		},
		{
			Changes: []kv.DiskChange{{Key: "a", Before: second, Now: gone}},
			State:   kv.DiskState{Index: 6, Term: 2, Current: 4, Compacted: 3, Keys: 1, Bytes: 380},
		},
	} {
		if err := d.Commit(b); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := d.Trim(3, 100); err != nil {
		t.Fatal(err)
	}
	it, err := d.(*store).db.NewIter(nil)
	if err != nil {
		t.Fatal(err)
	}
	defer it.Close()
	got := fmt.Sprintf("%s %x\n", currentFile, appendCurrent(nil, 1))
	for valid := it.First(); valid; valid = it.Next() {
		got += strings.TrimSpace(fmt.Sprintf("%x %x", it.Key(), it.Value())) + "\n"
	}
	const name = "testdata/store.golden"
	if *update {
		if err := os.WriteFile(name, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("the store holds\n%swant\n%s", got, want)
	}
}
