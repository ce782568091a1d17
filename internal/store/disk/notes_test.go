package disk

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestEmptyAlarmsNote: 0.2.0 wrote this note if the first alarm command was rejected.
func TestEmptyAlarmsNote(t *testing.T) {
	d, err := Open(Options{Dir: "d", FS: memfs.New(), CacheBytes: 1 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	err = d.Commit(&kv.DiskBatch{Notes: []kv.DiskNote{{Name: "alarms", Value: []byte{0, 0}}}, State: d.State()})
	if err != nil {
		t.Fatal(err)
	}
	if s, err := kv.Open(d, 1<<20); err != nil || s.Level() != 1 {
		t.Error(err)
	}
}
