package migration

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/vfs"
)

// layout has the paths of a data directory during a migration. Each of its steps can be repeated after a crash.
type layout struct {
	dir    string
	walDir string // etcd's --wal-dir, if it has one
	ownWAL string // Balsa's, which differs if only one of them reads the setting
}

// KeptName is the directory to which etcd's files are moved.
const KeptName = datadir.EtcdFilesDir

func (l layout) work(name string) string { return filepath.Join(l.dir, datadir.Migration.Work, name) }
func (l layout) wal() string             { return etcddata.WALDir(l.dir, l.walDir) }
func (l layout) keptSnap() string        { return filepath.Join(l.dir, KeptName, "snap") }

// keptWAL is on the WAL's file system, because a rename cannot cross file systems.
func (l layout) keptWAL() string {
	inside := filepath.Join(l.dir, KeptName, datadir.WALDir)
	if l.walDir != "" && !exists(inside) {
		return filepath.Join(l.walDir, KeptName)
	}
	return inside
}

// lookFor reports whether a path exists, and fails if it cannot tell.
func lookFor(path string) (bool, error) {
	_, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, oserr.NotDir) {
		return false, nil
	}
	return err == nil, err
}

// exists takes an error for absence. A step that deletes or skips files if a path is absent needs lookFor.
func exists(path string) bool {
	found, _ := lookFor(path)
	return found
}

// fence keeps etcd from ever starting on this directory again, in one atomic step. Renaming etcd's files would not do
// that: without them, etcd bootstraps an empty cluster.
func (l layout) fence() error {
	err := os.MkdirAll(l.fencePath(), 0o700)
	return errors.Join(err, vfs.OS().SyncDir(l.wal()))
}

func (l layout) fencePath() string { return filepath.Join(l.wal(), etcddata.FenceName) }
func (l layout) isFenced() bool    { return exists(l.fencePath()) }

// isCommitted reports whether this member has become the initial member or joined it, and only finish is left to do.
func (l layout) isCommitted() bool {
	hasMovedFence := l.ownWAL != "" && exists(filepath.Join(l.ownWAL, etcddata.FenceName)) && !etcddata.IsDir(l.dir)
	return datadir.IsMigrating(vfs.OS(), l.dir) && (l.isFenced() || hasMovedFence)
}

// readVote returns the stored vote. Without a fence it is from an attempt that was rolled back, and does not count.
func (l layout) readVote() (v vote, err error) {
	isFenced, err := lookFor(l.fencePath())
	if err != nil {
		return v, err
	}
	if !isFenced {
		return v, errors.Join(osfile.RemoveAll(l.work("vote")), osfile.RemoveAll(l.work("committed")))
	}
	b, err := bounded.ReadFile(l.work("vote"), bounded.NoteBytesMax)
	if errors.Is(err, fs.ErrNotExist) {
		return v, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &v)
	}
	return v, err
}

func (l layout) writeVote(v vote) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return datadir.WriteFile(vfs.OS(), l.work("vote"), bytes.NewReader(b))
}

// commit makes work("new") the future content of the data directory.
func (l layout) commit() error {
	// An earlier migration may have left the empty directory.
	if err := osfile.RemoveAll(l.work("committed")); err != nil {
		return err
	}
	return l.install(datadir.Migration).Commit(l.work("new"))
}

func (l layout) install(as datadir.Layout) datadir.Install {
	return datadir.Install{FS: vfs.OS(), Dir: l.dir, Layout: as}
}

func (l layout) dirs() memberdir.Dirs {
	return memberdir.Dirs{FS: vfs.OS(), Data: l.dir, WAL: l.walDir}
}

// finish moves etcd's files aside, and Balsa's into their place.
func (l layout) finish() error {
	snap := etcddata.SnapDir(l.dir)
	if err := errors.Join(vfs.OS().MkdirAll(filepath.Dir(l.keptSnap())), vfs.OS().MkdirAll(l.keptWAL())); err != nil {
		return err
	}
	isKept, err := lookFor(l.keptSnap())
	if err == nil && !isKept {
		err = moveDir(snap, l.keptSnap())
	}
	if err != nil {
		return err
	}
	// After a crash here, an etcd that failed to start may have created an empty db.
	if err := l.dirs().RemoveDB(l.keptSnap()); err != nil {
		return err
	}
	if err := moveWAL(l.wal(), l.keptWAL()); err != nil {
		return err
	}
	return memberdir.Dirs{FS: vfs.OS(), Data: l.dir, WAL: l.ownWAL}.InstallMigration()
}

// moveWAL moves etcd's segments, but not the fence.
func moveWAL(from, to string) error {
	return datadir.MoveFiles(vfs.OS(), from, to, memberdir.EtcdSegments)
}

// moveDir renames a directory of files, also if member/ is a mount point. Neither name ever has only some files.
func moveDir(from, to string) error {
	fsys, copied, spent := vfs.OS(), to+".tmp", from+".old"
	if err := datadir.Rename(fsys, from, to); !oserr.Is(err, syscall.EXDEV) {
		return err
	}
	names, err := fsys.List(from)
	err = errors.Join(err, osfile.RemoveAll(copied), osfile.RemoveAll(spent), fsys.MkdirAll(copied))
	for _, name := range names {
		if err == nil {
			err = datadir.Copy(fsys, filepath.Join(from, name), filepath.Join(copied, name))
		}
	}
	if err == nil {
		err = datadir.Rename(fsys, copied, to)
	}
	if err == nil {
		err = datadir.Rename(fsys, from, spent)
	}
	return errors.Join(err, osfile.RemoveAll(spent))
}

// checkWork rejects an operator's file where a migration has a temporary one. Those are created after the lock file.
func (l layout) checkWork() error {
	if exists(l.work(datadir.LockName)) || l.isCommitted() {
		return nil
	}
	for _, name := range datadir.Migration.Scratch {
		// A crash during the removal of these files may have left some without the lock file.
		isLeftOver := name == "vote" || name == "committed" && datadir.HasOnlyOwnFiles(vfs.OS(), l.work(name))
		if exists(l.work(name)) && !isLeftOver {
			return fatal("a migration needs the path %s for its own files: move what is there away", l.work(name))
		}
	}
	return nil
}

// checkWALDirEmpty keeps the new segments from overwriting another member's.
func (l layout) checkWALDirEmpty() error {
	if l.ownWAL == "" {
		return nil
	}
	has, err := datadir.HasWAL(vfs.OS(), l.ownWAL)
	if has {
		return fatal("%s has another WAL than this member's: move its files wal-* away", l.ownWAL)
	}
	return err
}

// lock excludes another migration or rollback.
func (l layout) lock() (io.Closer, error) {
	if err := l.checkWork(); err != nil {
		return nil, err
	}
	if err := vfs.OS().MkdirAll(l.work("")); err != nil {
		return nil, err
	}
	lock, err := vfs.OS().Lock(l.work(datadir.LockName))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("another process is converting %s; stop it first: %w", l.dir, err)
	}
	return lock, err
}
