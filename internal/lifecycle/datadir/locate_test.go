package datadir

import (
	"errors"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// unlistable fails to list one directory.
type unlistable struct {
	vfs.FS
	dir string
	err error
}

func (u unlistable) List(dir string) ([]string, error) {
	if dir == u.dir {
		return nil, u.err
	}
	return u.FS.List(dir)
}

// TestFindReportsIOErrors: otherwise the caller takes the data directory of a server for an empty one.
func TestFindReportsIOErrors(t *testing.T) {
	disk := memfs.New()
	err := errors.Join(disk.MkdirAll("data/member/wal"),
		WriteFile(disk, "data/member/wal/"+WALPlaceholderName, strings.NewReader("")))
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"data", "data/member", "data/member/wal"} {
		if got, err := Find(unlistable{disk, dir, syscall.EIO}, "data"); !errors.Is(err, syscall.EIO) {
			t.Errorf("%s is unreadable: got %q, %v", dir, got, err)
		}
	}
	for _, foreign := range []error{syscall.ENOTDIR, fs.ErrPermission} {
		if got, err := Find(unlistable{disk, "data/member", foreign}, "data"); got != "data" || err != nil {
			t.Errorf("%v: got %q, %v", foreign, got, err)
		}
	}
}
