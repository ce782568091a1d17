package backup_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/backup"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/kv/disk"
)

// TestOnDiskFails: an error of a disk is an error of the call that needs it.
func TestOnDiskFails(t *testing.T) {
	broken := errors.New("broken")
	open := func(string, int64) (kv.Disk, error) { return nil, broken }
	dir := filepath.Join(t.TempDir(), "data")
	if _, err := backup.Restore(alone(dir), small(t), backup.RestoreOptions{OpenDisk: open}); !errors.Is(err, broken) {
		t.Errorf("restored: %v", err)
	}
	if _, err := backup.Restore(alone(dir), small(t), backup.RestoreOptions{}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := backup.Read(dir, backup.Options{OpenDisk: open}); !errors.Is(err, broken) {
		t.Errorf("read: %v", err)
	}
}

// TestEtcdFolderOnDisk: the folder of a large etcd is read by way of a disk, also the entries that are only in its log.
func TestEtcdFolderOnDisk(t *testing.T) {
	open := func(string, int64) (kv.Disk, error) {
		return disk.Open(disk.Options{Dir: t.TempDir(), CacheBytes: 1 << 20})
	}
	for _, version := range versions {
		dir := folderOf(t, version)
		_, want, err := backup.Read(dir, backup.Options{})
		if err != nil || want.Entries < 2 {
			t.Fatalf("%s: by way of memory it has %+v, %v", version, want, err)
		}
		store, got, err := backup.Read(dir, backup.Options{OpenDisk: open})
		if err != nil || got != want {
			t.Fatalf("%s: it has %+v, %v; want %+v", version, got, err, want)
		}
		restored, err := backup.Restore(alone(filepath.Join(t.TempDir(), "data")), store,
			backup.RestoreOptions{OpenDisk: open, KeepRevisions: true})
		if err != nil || restored.Hash != want.Hash {
			t.Errorf("%s: restored is %+v, %v; want %+v", version, restored, err, want)
		}
		if on, ok := store.OnDisk(); !ok || on.Close() != nil {
			t.Errorf("%s: the store is in memory, or cannot be closed", version)
		}
	}
}
