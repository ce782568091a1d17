package migration

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/balsa-raft/balsa/internal/etcddata"
	"github.com/balsa-raft/balsa/internal/memberfiles"
	"github.com/balsa-raft/balsa/vfs"
)

// Restore runbooks for etcd often replace only the subdirectory member, and so leave Balsa's files in place. Those are
// moved aside. Otherwise the member would either ignore the restore, or not start.

// isRestored reports whether etcdutl has restored etcd's files, and etcd has not run on them since.
func (l layout) isRestored() bool {
	if !etcddata.IsDir(l.dir) || l.isFenced() {
		return false
	}
	d, err := etcddata.OpenDir(l.dir, l.walDir)
	if err != nil {
		return false
	}
	defer d.Close()
	log, err := d.Log()
	return err == nil && log.Restored
}

// setAside moves the files of an earlier Balsa member to a new subdirectory, and returns its name, if there are any.
func (l layout) setAside() (name string, err error) {
	moving := l.work("replaced")
	if !exists(filepath.Join(l.dir, "identity")) && !exists(moving) {
		return "", nil
	}
	lock, err := vfs.OS().Lock(filepath.Join(l.dir, "lock"))
	if err != nil {
		return "", fmt.Errorf("a server still runs on %s; stop it first: %w", l.dir, err)
	}
	defer lock.Close()
	if err := vfs.OS().MkdirAll(moving); err != nil {
		return "", err
	}
	for _, name := range append(memberfiles.All(), KeptName) {
		from := filepath.Join(l.dir, name)
		if isSameFile(from, l.wal()) {
			continue
		}
		if err := rename(from, filepath.Join(moving, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	name = "replaced-" + time.Now().UTC().Format("20060102-150405.000")
	return name, rename(moving, filepath.Join(l.dir, name))
}

func isSameFile(a, b string) bool {
	x, _ := os.Stat(a)
	y, _ := os.Stat(b)
	return x != nil && y != nil && os.SameFile(x, y)
}
