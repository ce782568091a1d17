package memberdir

import (
	"errors"
	"os"
	"path"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// lockWithMountedWAL returns a new member directory with disk mounted at its WAL's directory.
func lockWithMountedWAL(t *testing.T, disk string) *datadir.Locked {
	dir, err := datadir.Acquire(files, datadir.Nested(t.TempDir()))
	check(t, err)
	wal := path.Join(dir.Dir, datadir.WALDir)
	check(t, os.Mkdir(wal, 0o700), syscall.Mount(disk, wal, "", syscall.MS_BIND, ""))
	t.Cleanup(func() { check(t, dir.Release(), syscall.Unmount(wal, 0)) })
	return dir
}

func TestMountedWAL(t *testing.T) {
	if !proctest.OwnMounts(t) {
		return
	}
	disk := t.TempDir()
	first := lockWithMountedWAL(t, disk)
	check(t, LockWAL(first))
	if err := LockWAL(lockWithMountedWAL(t, disk)); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("a second process may write the WAL: %v", err)
	}

	// A mount point cannot become a link, so the WAL stays on the mounted disk.
	d := Dirs{FS: files, Data: path.Dir(first.Dir), WAL: t.TempDir()}
	check(t, d.Link(first.Dir))
	if !datadir.IsSameDir(path.Join(first.Dir, datadir.WALDir), disk) {
		t.Error("--wal-dir has replaced the mounted disk")
	}
}
