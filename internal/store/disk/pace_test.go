package disk

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestFlushEarly: only a store that is known to be small has small memtables. A restore would otherwise write and
// compact eight times as many files.
func TestFlushEarly(t *testing.T) {
	for _, c := range []struct {
		name  string
		state kv.DiskState
		want  bool
	}{
		{"small", kv.DiskState{Current: 2, Bytes: 1 << 20}, true},
		{"large", kv.DiskState{Current: 2, Bytes: 1 << 30}, false},
		{"being restored", kv.DiskState{}, false},
	} {
		d, err := Open(Options{FS: memfs.New(), Dir: "/d"})
		if err != nil {
			t.Fatal(err)
		}
		if err := d.Commit(&kv.DiskBatch{State: c.state}); err != nil {
			t.Fatal(err)
		}
		s := d.(*store)
		s.flushEarly(2 * memtableMin)
		if m := s.db.Metrics(); (m.MemTable.Count > 1 || m.Flush.Count > 0) != c.want {
			t.Errorf("%s: %d memtables and %d flushes", c.name, m.MemTable.Count, m.Flush.Count)
		}
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}
}
