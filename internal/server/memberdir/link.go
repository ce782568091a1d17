package memberdir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/dirpin"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// Link points the member directory dir to --wal-dir, and to the volumes in the data directory. Data that is somewhere
// else already stays there.
func (d Dirs) Link(dir string) error {
	if err := d.linkWAL(dir); err != nil {
		return err
	}
	if dir != d.Data {
		if err := d.linkVolumes(); err != nil {
			return err
		}
	}
	return d.claimWAL(dir)
}

// Targets returns the path that each volume of the member directory dir resolves to, or "" if it does not exist.
func Targets(dir string) (targets []string) {
	for _, name := range datadir.Volumes() {
		target, _ := filepath.EvalSymlinks(fspath.Join(dir, name))
		targets = append(targets, target)
	}
	return targets
}

// IgnoresWAL reports whether the WAL of the member directory dir is not in --wal-dir.
func (d Dirs) IgnoresWAL(dir string) bool {
	return d.WAL != "" && !datadir.IsSameDir(fspath.Join(dir, datadir.WALDir), d.WAL)
}

// HasWALOutside reports whether a copy of the data directory lacks --wal-dir.
func (d Dirs) HasWALOutside() bool { return d.WAL != "" && !d.isInside(d.WAL) }

func (d Dirs) isInside(name string) bool {
	return strings.HasPrefix(dirpin.Absolute(name), dirpin.Absolute(d.Data)+string(filepath.Separator))
}

func (d Dirs) linkWAL(dir string) error {
	if !d.IgnoresWAL(dir) {
		return nil
	}
	own := fspath.Join(dir, datadir.WALDir)
	hasOwn, err := datadir.HasWAL(d.FS, own)
	hasGiven, errGiven := datadir.HasWAL(d.FS, d.WAL)
	// A flat directory without segments may only wait for their disk, and its --wal-dir may no longer be usable.
	if dir == d.Data && (hasOwn || !hasGiven) {
		return err
	}
	if err := errors.Join(err, errGiven); err != nil {
		return err
	}
	// These members need no WAL from --wal-dir, so they can leave another member's alone.
	if hasGiven && (hasOwn || datadir.IsRestore(d.FS, dir)) {
		if isForeign, err := d.hasForeignWAL(dir); isForeign || err != nil {
			return err
		}
	}
	isCopied := false
	if hasOwn && !dirpin.IsMountPoint(own) {
		isCopied, err = d.completeWALCopy(dir)
	}
	switch {
	case err != nil:
		return err
	case isCopied:
	case hasOwn && hasGiven && (!datadir.IsLink(own) || d.hasMovedPlaceholder(own)):
		return condition.Invalidf("both %s and --wal-dir %s have a WAL: keep the newer one, and move the files "+
			"wal-* of the other away", own, d.WAL)
	//mutant:false wal-dir-hides-the-wal
	case hasOwn && !hasGiven || dirpin.IsMountPoint(own):
		return nil
	}
	if err := d.checkWALFree(dir, d.WAL); err != nil {
		return err
	}
	if err := d.FS.MkdirAll(d.WAL); err != nil {
		return fmt.Errorf("create --wal-dir: %w", err)
	}
	return d.link(own, d.WAL)
}

func (d Dirs) linkVolumes() error {
	for _, name := range datadir.Volumes() {
		if !isVolume(d.flat(name)) || isVolume(d.nested(name)) {
			continue
		}
		if err := d.linkVolume(name); err != nil {
			return err
		}
	}
	return nil
}

func (d Dirs) linkVolume(name string) error {
	if isEmpty, err := datadir.IsEmptyVolume(d.FS, d.nested(name)); !isEmpty {
		return err
	}
	if isOperators, err := d.isOperatorsVolume(name); isOperators || err != nil {
		return err
	}
	return d.link(d.nested(name), d.flat(name))
}

// isOperatorsVolume reports whether a volume in the data directory has another use, such as backups in snapshots/.
func (d Dirs) isOperatorsVolume(name string) (bool, error) {
	if name == datadir.WALDir { // its other files are etcd's
		return false, nil
	}
	own, _, err := datadir.ListByOwner(d.FS, d.flat(name))
	if name == datadir.SnapshotsDir && errors.Is(err, os.ErrPermission) {
		return true, nil
	}
	if err != nil || len(own) > 0 {
		return false, err
	}
	// etcd and an existing member have not needed it, so an empty one may be waiting for its first backup.
	hasPredecessor := datadir.IsPresent(d.FS, d.flat(datadir.EtcdFilesDir)) ||
		datadir.IsPresent(d.FS, d.nested(datadir.IdentityName))
	if name == datadir.SnapshotsDir && hasPredecessor {
		return true, nil
	}
	isEmpty, err := datadir.IsEmptyVolume(d.FS, d.flat(name))
	return !isEmpty, err
}

func isVolume(dir string) bool { return datadir.IsLink(dir) || dirpin.IsMountPoint(dir) }

// link makes name a symbolic link to target. If it is a directory, its placeholders move there.
func (d Dirs) link(name, target string) error {
	if datadir.IsSameDir(name, target) {
		return nil
	}
	temp := name + ".new"
	err := inOrder(
		func() error { return datadir.RemoveAll(d.FS, temp) },
		func() error { return os.Symlink(d.linkText(name, target), temp) },
		func() error { return d.dissolve(name, target) },
		func() error { return datadir.Rename(d.FS, temp, name) })
	if err != nil {
		return fmt.Errorf("link %s to %s: %w", name, target, err)
	}
	return nil
}

// dissolve moves the contents of a directory to another, and removes it.
func (d Dirs) dissolve(dir, into string) error {
	if info, err := os.Lstat(dir); err != nil || !info.IsDir() {
		return nil
	}
	if err := datadir.MoveFiles(d.FS, dir, into, "*"); err != nil {
		return err
	}
	return d.FS.Remove(dir)
}

// linkText is relative within the data directory. Otherwise a copy of that would use the original's files. It is also
// relative if the working directory is below one that this user may not traverse.
func (d Dirs) linkText(name, target string) string {
	from, to := dirpin.Absolute(fspath.Dir(name)), dirpin.Absolute(target)
	relative, err := filepath.Rel(from, to)
	if err != nil {
		return to
	}
	if d.isInside(target) && !datadir.IsLink(d.nested("")) {
		return relative
	}
	// Join would drop each "..", which the system resolves after any link.
	onlyRelativeWorks := !datadir.IsSameDir(to, target) && datadir.IsSameDir(fspath.Dir(name)+"/"+relative, target)
	if onlyRelativeWorks {
		return relative
	}
	return to
}
