package migration

import (
	"path/filepath"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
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
	in := l.install(datadir.EtcdRestore)
	moving := filepath.Join(l.dir, in.Old)
	if !exists(filepath.Join(l.dir, datadir.IdentityName)) && !exists(moving) {
		return "", nil
	}
	if err := in.Clear(KeptName); err != nil {
		return "", err
	}
	name = "replaced-" + time.Now().UTC().Format("20060102-150405.000")
	return name, datadir.Rename(vfs.OS(), moving, filepath.Join(l.dir, name))
}
