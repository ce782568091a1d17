package datadir

import (
	"errors"
	"strings"
	"syscall"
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

// TestBackupMarkerAfterAForce: the new cluster has no backup yet, even if it has got the old one's ID.
func TestBackupMarkerAfterAForce(t *testing.T) {
	m := BackupMarker{memfs.New(), "data", 0, 7}
	manifest := Manifest{Identity: Identity{ClusterID: 1, Member: 2, Incarnation: 3}, Former: []uint64{8}}
	check(t, m.FS.MkdirAll(m.Dir), manifest.Write(m.FS, m.Dir), m.Write())
	manifest.Former = []uint64{8, 1}
	check(t, manifest.Write(m.FS, m.Dir))
	if exists, err := m.Exists(); exists || err != nil {
		t.Errorf("got %t, %v", exists, err)
	}
}

// TestUnreadableBackupMarker: its caller must not take an error for a new archive, or for a durable marker.
func TestUnreadableBackupMarker(t *testing.T) {
	fsys := memfs.New()
	m := BackupMarker{fsys, "data", 0, 7}
	manifest := Manifest{Identity: Identity{ClusterID: 1, Member: 2, Incarnation: 3}, Former: []uint64{8}}
	check(t, fsys.MkdirAll(m.Dir), manifest.Write(fsys, m.Dir), m.Write())
	for name, call := range map[string]func() error{
		"Exists": func() error { _, err := m.Exists(); return err }, "Write": m.Write, "Remove": m.Remove,
	} {
		for _, inMarkers := range []bool{true, false} {
			hasFailed := false
			fsys.SetHook(func(_ memfs.Op, path string) error {
				if strings.Contains(path, BackupMarkersDir) != inMarkers {
					return nil
				}
				hasFailed = true
				return syscall.EIO
			})
			if err := call(); (err != nil) != hasFailed || inMarkers && !hasFailed {
				t.Errorf("%s, with a fault in the markers: %t: %v", name, inMarkers, err)
			}
			fsys.SetHook(nil)
			check(t, m.Write())
		}
	}
	fsys.SetHook(func(_ memfs.Op, path string) error {
		if strings.Contains(path, m.file().Name) {
			return syscall.EIO
		}
		return nil
	})
	if m.Write() == nil {
		t.Error("a failed write has succeeded")
	}
}
