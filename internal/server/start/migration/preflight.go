package migration

import (
	"cmp"
	"path/filepath"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
)

// ModifiedDirs returns the directories that Run creates or renames, or in which it creates or renames files.
func (c Config) ModifiedDirs() []string {
	l := layout{dir: c.Dir, walDir: c.EtcdWALDir}
	all := []string{
		c.Dir, datadir.Nested(c.Dir), etcddata.SnapDir(c.Dir), l.wal(),
		l.work(""), filepath.Dir(l.keptSnap()), l.keptWAL(),
	}
	all = slices.DeleteFunc(all, func(path string) bool { return !exists(path) }) // the list has their parents
	if c.WALDir != "" && c.WALDir != c.EtcdWALDir {
		all = append(all, c.WALDir)
	}
	return all
}

// CheckPaths returns an error if other files occupy a path that Run needs. It changes nothing.
func (c Config) CheckPaths() error {
	l := layout{dir: c.Dir, walDir: c.EtcdWALDir}
	if c.WALDir != c.EtcdWALDir { // in etcd's directory, Run sets an old WAL aside
		l.ownWAL = c.WALDir
	}
	return cmp.Or(l.checkWork(), l.checkWALDirEmpty())
}
