package memberdir

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/vfs"
)

// isRestoredByEtcd reports whether etcd's own etcdutl has restored a directory, and no server has run on it.
// It fails if a file cannot be read, but not if one is missing or corrupt.
func isRestoredByEtcd(fsys vfs.FS, dir string) (bool, error) {
	isEtcds, err := datadir.Checked(fsys, func(fsys vfs.FS) bool { return datadir.HasEtcdDB(fsys, dir) })
	if !isEtcds {
		return false, err
	}
	isRestored, err := etcdFiles{dir: dir}.readRestored()
	failed, isIOError := errors.AsType[*fs.PathError](err)
	if !isIOError || errors.Is(err, fs.ErrNotExist) || failed.Op == "write" { // bbolt writes to a db that is empty
		return isRestored, nil
	}
	return false, err
}

// etcdFiles are etcd's --data-dir and --wal-dir.
type etcdFiles struct{ dir, walDir string }

// isFenced reports whether a migration has started, and keeps etcd from starting.
func (l etcdFiles) isFenced() bool {
	_, err := os.Lstat(filepath.Join(etcddata.WALDir(l.dir, l.walDir), etcddata.FenceName))
	return err == nil
}

// isRestored reports whether etcdutl has restored etcd's files, and etcd has not run on them since. It is false after
// an error, so that such files displace nothing.
func (l etcdFiles) isRestored() bool {
	isRestored, err := l.readRestored()
	return isRestored && err == nil
}

func (l etcdFiles) readRestored() (bool, error) {
	if !etcddata.IsDir(l.dir) || l.isFenced() {
		return false, nil
	}
	d, err := etcddata.OpenDir(l.dir, l.walDir)
	if err != nil {
		return false, err
	}
	defer d.Close()
	log, err := d.Log()
	return err == nil && log.Restored, err
}

// EtcdSegments matches the segments of etcd's WAL, but not a migration's fence, whose name starts with a letter.
const EtcdSegments = "[0-9]*.wal"

// EtcdWALDir returns etcd's --wal-dir, or "" if that is unused because etcdutl was called without it, and has put the
// WAL into member/.
func EtcdWALDir(dir, walDir string) string {
	if walDir == "" {
		return ""
	}
	l, inside := etcdFiles{dir, walDir}, etcdFiles{dir: dir}
	names, err := datadir.List(vfs.OS(), l.walDir)
	isSegment := func(name string) bool {
		matches, _ := path.Match(EtcdSegments, name) // the pattern is valid
		return matches
	}
	isUnused := err == nil && !slices.ContainsFunc(names, isSegment)
	if isUnused && !l.isFenced() && (inside.isFenced() || inside.isRestored()) {
		return ""
	}
	return walDir
}
