//go:build unix

package offline

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// RestoreOwner gives the files that root has created to the user of the server, which could not read them otherwise.
// walDir is etcd's --wal-dir, or empty.
func RestoreOwner(dir, walDir string) (err error) {
	d := &Dir{path: dir}
	for _, path := range []string{d.join(datadir.LockName), dir} { // a volume's top directory often belongs to root
		info, _ := os.Stat(path)
		if info == nil || os.Geteuid() != 0 || info.Sys().(*syscall.Stat_t).Uid == 0 {
			continue
		}
		owner := info.Sys().(*syscall.Stat_t)
		tops := d.glob(append(datadir.Entries(), datadir.LockName, datadir.EtcdDir, "before-*")...)
		for _, top := range append(tops, (&Dir{path: walDir}).glob("*.wal")...) {
			err = errors.Join(err, filepath.WalkDir(top, func(path string, _ fs.DirEntry, err error) error {
				return errors.Join(err, os.Lchown(path, int(owner.Uid), int(owner.Gid)))
			}))
		}
		break
	}
	return err
}
