package datadir

import (
	"path"
	"slices"

	"github.com/balsa-raft/balsa/vfs"
)

// Contents lists a data directory, which need not exist, without the entries that an unused one may have. A restore
// treats the directory as empty if nothing else is left.
func Contents(fsys vfs.FS, dir string) ([]string, error) {
	names, err := List(fsys, dir)
	return slices.DeleteFunc(names, func(name string) bool {
		switch name {
		case LockName, IdentityName + ".new": // an interrupted start leaves them
			return true
		case WALDir, SnapshotsDir, StoreDir: // a mount point or a link stays when a member's files move aside
			return isEmptyDir(fsys, path.Join(dir, name))
		}
		return name == LostAndFound
	}), err
}

// isEmptyDir is false for a dangling link: its target may be on a disk that has data, and is not mounted.
func isEmptyDir(fsys vfs.FS, dir string) bool {
	names, err := fsys.List(dir)
	return err == nil && !slices.ContainsFunc(names, func(name string) bool { return name != LostAndFound })
}
