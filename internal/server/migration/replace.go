package migration

import (
	"github.com/balsa-raft/balsa/internal/server/etcddata"
)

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
