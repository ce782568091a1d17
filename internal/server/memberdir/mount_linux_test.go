package memberdir

import (
	"errors"
	"os"
	"os/exec"
	"path"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/testkit/proctest"
	"github.com/balsa-raft/balsa/vfs"
)

// inOwnMounts runs the test again in a private mount namespace. It reports whether this is that process.
func inOwnMounts(t *testing.T) bool {
	const variable = "BALSA_TEST_IN_NAMESPACE"
	proctest.Require(t)
	if os.Getenv(variable) != "" {
		return true
	}
	unshare := []string{"--map-root-user", "--mount"}
	if err := exec.Command("unshare", append(unshare, "true")...).Run(); err != nil {
		t.Skipf("this system has no mount namespaces for tests: %v", err)
	}
	cmd := exec.Command("unshare", append(unshare, os.Args[0], "-test.run=^"+t.Name()+"$")...)
	cmd.Env = append(os.Environ(), variable+"=1")
	cmd.Stdout = os.Stderr
	cmd.Stderr = os.Stderr
	check(t, cmd.Run())
	return false
}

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
	if !inOwnMounts(t) {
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
