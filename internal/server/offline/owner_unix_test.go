//go:build unix

package offline

import (
	"errors"
	"os"
	"syscall"
	"testing"
	"testing/fstest"
)

func TestRestoreOwnerFollowsNoLink(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	t.Chdir(t.TempDir())
	err := errors.Join(os.CopyFS(".", fstest.MapFS{"d/wal/a": {}, "d/other": {}, "etcd/0.wal": {}, "out/a": {}}),
		os.Symlink("../out", "d/store"), os.Symlink("../../out", "d/wal/link"), os.Chown("d", 1, 1),
		RestoreOwner("d", ""), RestoreOwner("d", "etcd"))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]uint32{"d/wal/a": 1, "etcd/0.wal": 1, "d/other": 0, "out": 0, "out/a": 0} {
		info, err := os.Lstat(name)
		if err != nil || info.Sys().(*syscall.Stat_t).Uid != want {
			t.Errorf("%s does not belong to user %d: %v", name, want, err)
		}
	}
}
