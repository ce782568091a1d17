package node

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs"
)

// openAlone returns the error of the start of a sole member.
func openAlone(t *testing.T, fsys vfs.FS, dir string) error {
	n, err := Open(t.Context(), Config{
		FS: fsys, Dir: dir, ID: 1, Members: []Member{{ID: 1, Address: "a:1"}}, AutoReplace: true,
		Network: memnet.New().Host("a"), Logger: slog.New(slog.DiscardHandler),
	}, NewStateMachine(nothing{}))
	if err == nil {
		n.Close()
	}
	return err
}

func TestEtcdFilesAreRejectedWithoutMigrate(t *testing.T) {
	for _, paths := range []string{
		"member/snap/db", "member/wal/0000000000000000-0000000000000000.wal",
		"member.pre-balsa/snap/db migration/committed/identity",
	} {
		dir := t.TempDir()
		for name := range strings.FieldsSeq(paths) {
			name = filepath.Join(dir, name)
			err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, nil, 0o600))
			if err != nil {
				t.Fatal(err)
			}
		}
		err := openAlone(t, vfs.OS(), dir)
		if condition.Of(err) != condition.Invalid || datadir.HasLockFile(vfs.OS(), dir) {
			t.Errorf("%s: %v; lock file: %v", paths, err, datadir.HasLockFile(vfs.OS(), dir))
		}
	}
}

// etcdOwns is a file system on which the directories of etcd whose paths contain part are another user's.
type etcdOwns struct {
	vfs.FS
	part string
}

func (f etcdOwns) List(dir string) ([]string, error) {
	if strings.Contains(dir, f.part) {
		return nil, os.ErrPermission
	}
	return f.FS.List(dir)
}

func TestUnreadableEtcdFilesAreRejected(t *testing.T) {
	for _, part := range []string{"/member", "/member/snap", "/member/wal"} {
		dir := t.TempDir()
		if err := os.MkdirAll(filepath.Join(dir, "member"), 0o700); err != nil {
			t.Fatal(err)
		}
		err := openAlone(t, etcdOwns{vfs.OS(), part}, dir)
		// The files may be Balsa's.
		if condition.Of(err) != condition.Invalid || !strings.Contains(err.Error(), "may have a member's data") {
			t.Errorf("%s: %v", part, err)
		}
	}
}
