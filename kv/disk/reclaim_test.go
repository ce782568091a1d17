package disk

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/testkit/long"
	"github.com/balsa-raft/balsa/kv"
)

// TestReclaim: the space of deleted values is freed although nothing is written any more.
func TestReclaim(t *testing.T) {
	long.Test(t)
	d, err := Open(Options{Dir: t.TempDir(), MemtableBytes: 4 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	const keys, valueBytes = 96, 1 << 20
	random, state := rand.NewChaCha8([32]byte{}), kv.DiskState{Current: 1, Compacted: -1}
	commit := func(changes ...kv.DiskChange) {
		t.Helper()
		for i := range changes {
			state.Bytes += changes[i].Now.Bytes(len(changes[i].Key))
		}
		if err := d.Commit(&kv.DiskBatch{Changes: changes, State: state}); err != nil {
			t.Fatal(err)
		}
	}
	var deletes []kv.DiskChange
	for i := range keys {
		state.Current++
		state.Keys++
		now := kv.Stored{Version: kv.Version{
			Value: make([]byte, valueBytes), CreateRevision: state.Current, ModRevision: state.Current, Version: 1,
		}, Length: valueBytes}
		random.Read(now.Value)
		key := fmt.Sprintf("key%03d", i)
		commit(kv.DiskChange{Key: key, Now: now})
		now.Value = nil
		deletes = append(deletes, kv.DiskChange{Key: key, Before: now, Now: kv.Stored{Sub: int32(i)}})
	}
	if err := d.Sync(); err != nil {
		t.Fatal(err)
	}
	usage := func() uint64 { return d.(*store).db.Metrics().DiskSpaceUsage() }
	if usage() < keys*valueBytes {
		t.Fatalf("%d bytes are on disk", usage())
	}
	state.Current++
	for i := range deletes {
		deletes[i].Now.ModRevision = state.Current
	}
	state.Keys = 0
	commit(deletes...)
	for more := true; more; {
		if more, err = d.Trim(state.Current, 10); err != nil {
			t.Fatal(err)
		}
	}
	for end := time.Now().Add(20 * time.Second); usage() > keys*valueBytes/4; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d bytes are still on disk\n%s", usage(), d.(*store).db.Metrics())
		}
	}
}
