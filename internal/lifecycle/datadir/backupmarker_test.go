package datadir

import (
	"errors"
	"testing"

	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestBackupMarker: it counts only for its group, its archive and its data directory.
func TestBackupMarker(t *testing.T) {
	fsys := memfs.New()
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(m BackupMarker, want bool) {
		t.Helper()
		if exists, err := m.Exists(); exists != want || err != nil {
			t.Errorf("%+v: %v, %v", m, exists, err)
		}
	}
	for dir, id := range map[string]Identity{
		"data":     {ClusterID: 1, Member: 2, Incarnation: 3},
		"restored": {ClusterID: 1, Member: 2, Incarnation: 4},
		"forced":   {ClusterID: 5, Member: 2, Incarnation: 3},
	} {
		check(fsys.MkdirAll(dir + "/" + BackupMarkersDir))
		_, err := Open(fsys, dir, id)
		check(err)
	}
	m := BackupMarker{fsys, "data", 6, 7}
	expect(m, false)
	check(m.Write())
	expect(m, true)
	expect(BackupMarker{fsys, "data", 0, 7}, false)
	expect(BackupMarker{fsys, "data", 6, 8}, false)
	body, err := m.file().Read(fsys, m.dir())
	for _, dir := range []string{"restored", "forced"} {
		other := BackupMarker{fsys, dir, 6, 7}
		check(err, other.file().Write(fsys, other.dir(), body))
		expect(other, false)
	}
	check(m.Remove(), m.Remove())
	expect(m, false)
}
