package memberdir

import (
	"os"
	"path"
	"strings"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// A copy of a member directory has the same link to the WAL, and a lock of its own. So the WAL's directory has the path
// of the member directory that may write there.

func readOwner(wal string) string {
	text, _ := os.ReadFile(path.Join(wal, datadir.WALOwnerName)) // a WAL without an owner is free
	return strings.TrimSuffix(string(text), "\n")
}

// CheckOwnWAL fails if the member directory dir links to the WAL of another.
func CheckOwnWAL(dir string) error {
	return Dirs{FS: vfs.OS()}.checkWALFree(dir, path.Join(dir, datadir.WALDir))
}

// checkWALFree fails if another member directory than dir has its segments in wal.
func (d Dirs) checkWALFree(dir, wal string) error {
	owner := readOwner(wal)
	isOthers := owner != "" && !datadir.IsSameDir(owner, dir) &&
		datadir.IsSameDir(path.Join(owner, datadir.WALDir), wal)
	//mutant:true copy-writes-to-the-wal-of-its-original
	if !isOthers {
		return nil
	}
	isRequested := datadir.IsSameDir(d.WAL, wal)
	if has, err := datadir.HasWAL(d.FS, wal); !has || isRequested && d.isStoppedOriginal(owner, dir) {
		return err
	}
	return invalid("%s has the WAL of %s, so %s cannot use it: give this member its own WAL directory, or its own "+
		"copy of that one, with --wal-dir or in place of the link; if the other is no longer used, rename it",
		wal, owner, dir)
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
	wal := path.Join(dir, datadir.WALDir)
	_, unmounted := os.Stat(wal)
	if !datadir.IsLink(wal) || unmounted != nil || datadir.IsSameDir(readOwner(wal), dir) {
		return nil
	}
	if err := d.checkWALFree(dir, wal); err != nil {
		return err
	}
	return datadir.WriteFile(d.FS, path.Join(wal, datadir.WALOwnerName), strings.NewReader(absolute(dir)+"\n"))
}
