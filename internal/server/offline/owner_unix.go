//go:build unix

package offline

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// RestoreOwner gives the files that root has created to the user of the server, which could not read them otherwise.
// walDir is --wal-dir, or empty.
func RestoreOwner(dir, walDir string) error {
	member, err := datadir.Find(readOnly, dir)
	if err != nil {
		return err
	}
	// A volume's top directory often belongs to root.
	for _, path := range []string{
		filepath.Join(datadir.Nested(dir), datadir.LockName), filepath.Join(dir, datadir.LockName), member, dir,
	} {
		info, _ := os.Stat(path)
		if info == nil || os.Geteuid() != 0 || info.Sys().(*syscall.Stat_t).Uid == 0 {
			continue
		}
		owner := info.Sys().(*syscall.Stat_t)
		patterns := append(datadir.Entries(), datadir.LockName, datadir.EtcdDir, "before-*")
		return errors.Join(chownEntries(dir, owner, patterns...),
			chownWAL(walDir, owner))
	}
	return nil
}

// chownWAL includes the directory if it has nothing else, as when a restore has created it.
func chownWAL(dir string, owner *syscall.Stat_t) error {
	err := chownEntries(dir, owner, "*.wal", datadir.WALOwnerName)
	if isEmpty, _ := datadir.IsEmptyVolume(readOnly, dir); isEmpty && exists(dir) {
		err = errors.Join(err, os.Lchown(dir, int(owner.Uid), int(owner.Gid)))
	}
	return err
}

// chownEntries changes the owner of the entries of dir that match a pattern, and of their contents. Without os.Root,
// the server's user could replace a subdirectory with a symbolic link meanwhile, and become the owner of any file.
func chownEntries(dir string, owner *syscall.Stat_t, patterns ...string) error {
	if !exists(dir) {
		return nil
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	chown := func(name string, _ fs.DirEntry, err error) error {
		return errors.Join(err, root.Lchown(name, int(owner.Uid), int(owner.Gid)))
	}
	entries, err := fs.ReadDir(root.FS(), ".")
	for _, e := range entries {
		matches := func(pattern string) bool { ok, _ := filepath.Match(pattern, e.Name()); return ok }
		switch {
		case !slices.ContainsFunc(patterns, matches):
		case e.IsDir():
			err = errors.Join(err, fs.WalkDir(root.FS(), e.Name(), chown))
		default: // WalkDir would follow a link
			err = chown(e.Name(), e, err)
		}
	}
	return err
}
