package memberdir

import (
	"errors"
	"os"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/bounded"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/dirpin"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// A copy of a member directory has the same link to the WAL, and a lock of its own. So the WAL's directory has the path
// of the member directory that may write there. A server also locks it, because containers can have the same paths.

// readOwner returns "" for a WAL without an owner, which is free.
func readOwner(wal string) (string, error) {
	text, err := bounded.ReadFile(fspath.Join(wal, datadir.WALOwnerName), bounded.NoteBytesMax)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, oserr.NotDir) {
		return "", nil
	}
	return strings.TrimSuffix(string(text), "\n"), err
}

// CheckOwnWAL fails if the member directory dir links to the WAL of another.
func CheckOwnWAL(dir string) error {
	return Dirs{FS: vfs.OS()}.checkWALFree(dir, fspath.Join(dir, datadir.WALDir))
}

// LockWAL extends the lock of a member directory to a WAL that is outside it.
func LockWAL(dir *datadir.Locked) error {
	wal := fspath.Join(dir.Dir, datadir.WALDir)
	//mutant:true two-servers-write-one-wal
	if !isVolume(wal) {
		return nil
	}
	lock, err := lockWAL(wal)
	if err == nil {
		dir.Extend(lock)
	}
	return err
}

// checkWALFree fails if wal is in use, or has the segments of another member directory than dir.
func (d Dirs) checkWALFree(dir, wal string) error {
	lock, err := lockWAL(wal)
	if err != nil {
		return err
	}
	defer lock.Close()
	owner, err := d.otherOwner(dir, wal)
	//mutant:true copy-writes-to-the-wal-of-its-original
	if owner == "" {
		return err
	}
	isRequested := datadir.IsSameDir(d.WAL, wal)
	if has, err := datadir.HasWAL(d.FS, wal); !has || isRequested && d.isStoppedOriginal(owner, dir) {
		return err
	}
	return condition.Invalidf("%s has the WAL of %s, so %s cannot use it: give each member, and each copy, its "+
		"own WAL directory. If %[2]s is no longer used, rename it", wal, owner, dir)
}

// otherOwner returns the member directory that uses wal, or "" if that is dir, or is gone.
//
// One that this user may not read counts as gone: root may have restored into its home directory, and moved the result.
func (d Dirs) otherOwner(dir, wal string) (string, error) {
	owner, err := readOwner(wal)
	if owner == "" || datadir.IsSameDir(owner, dir) {
		return "", err
	}
	isMoving := dir == d.nested("") && datadir.IsPresent(d.FS, d.flat(datadir.MoveName))
	if isMoving && datadir.IsSameDir(owner, d.Data) {
		return "", nil
	}
	hasMember, err := datadir.Exists(d.FS, fspath.Join(owner, datadir.IdentityName))
	if !hasMember || !datadir.IsSameDir(fspath.Join(owner, datadir.WALDir), wal) {
		return "", err
	}
	return owner, nil
}

// isStoppedOriginal reports whether dir is a copy of a member directory that is not in use, as after a change of disks.
func (d Dirs) isStoppedOriginal(original, dir string) bool {
	theirs, errTheirs := datadir.ReadManifest(d.FS, original)
	own, err := datadir.ReadManifest(d.FS, dir)
	if err != nil || errTheirs != nil || theirs.Identity != own.Identity {
		return false
	}
	lock, err := datadir.Lock(d.FS, original)
	return err == nil && lock.Close() == nil
}

// claimWAL records the owner of a WAL that is outside its member directory.
func (d Dirs) claimWAL(dir string) error {
	wal := fspath.Join(dir, datadir.WALDir)
	_, unmounted := os.Stat(wal)
	if !datadir.IsLink(wal) || unmounted != nil {
		return nil
	}
	if owner, err := readOwner(wal); err != nil || datadir.IsSameDir(owner, dir) {
		return err
	}
	isOperatorsLink := dir == d.Data && d.WAL == "" // it is claimed when the files move
	if err := d.checkWALFree(dir, wal); err != nil || isOperatorsLink {
		return err
	}
	return datadir.WriteFile(d.FS, fspath.Join(wal, datadir.WALOwnerName), strings.NewReader(dirpin.Absolute(dir)+"\n"))
}
