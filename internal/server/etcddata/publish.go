package etcddata

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/vfs"
)

// Publish durably gives a complete snapshot file its name. Like etcdctl, it works in a directory that the user may
// write to, but not list. That cannot be synced, so the file is: a journaling file system commits the rename with it.
func Publish(temporary, path string) error {
	if err := osfile.CheckReplaceable(path); err != nil {
		return err
	}
	if err := osfile.Rename(temporary, path); err != nil {
		return err
	}
	err := vfs.OS().SyncDir(filepath.Dir(path))
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
