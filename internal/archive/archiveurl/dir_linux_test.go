package archiveurl

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

func TestDirectoryInASandbox(t *testing.T) {
	if !proctest.OwnMounts(t) {
		return
	}
	t.Chdir(t.TempDir())
	mount := func(source, target, kind string, flags uintptr) {
		err := errors.Join(os.MkdirAll(source, 0o700), os.MkdirAll(target, 0o700),
			syscall.Mount(source, target, kind, flags, ""))
		if err != nil {
			t.Skip(err)
		}
		t.Cleanup(func() { syscall.Unmount(target, 0) })
	}
	mount("tmp/systemd-private-1f-balsa.service-Ab/tmp", "tmp", "", syscall.MS_BIND)
	mount("disk", "tmp/bound", "", syscall.MS_BIND)
	mount("none", "strict", "tmpfs", syscall.MS_RDONLY)
	if err := errors.Join(os.Symlink("tmp", "link"), os.Mkdir("tmp2", 0o700)); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{
		"tmp": "PrivateTmp", "tmp/backup": "PrivateTmp", "link/backup": "PrivateTmp",
		"tmp/bound/backup": "<nil>", "tmp2": "<nil>", "strict/backup": "ReadWritePaths=/",
	} {
		a, err := Open(dir, Options{})
		if err == nil {
			err = a.Store.Put(t.Context(), "a", []byte(object))
		}
		if !strings.Contains(fmt.Sprint(err), want) || err != nil && !errors.Is(err, archive.ErrExplained) {
			t.Errorf("%s: got %v, want %s", dir, err, want)
		}
	}
}
