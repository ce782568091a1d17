package backup_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testrestore"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestOnDiskFails: a disk error fails the call that uses the disk.
func TestOnDiskFails(t *testing.T) {
	broken := errors.New("broken")
	open := func(string, int64) (kv.Disk, error) { return nil, broken }
	dir := filepath.Join(t.TempDir(), "data")
	if err := testrestore.Restore(solo(dir), small(t), testrestore.Options{}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := backup.Read(dir, backup.Options{OpenDisk: open}); !errors.Is(err, broken) {
		t.Errorf("read: %v", err)
	}
}
