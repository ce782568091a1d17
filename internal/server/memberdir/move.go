package memberdir

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// Move moves the files of a flat data directory into its member directory. Volumes stay where they are.
func (d Dirs) Move() error { return d.failStop(Dirs.move) }

func (d Dirs) move() error {
	nested, err := datadir.Acquire(d.FS, d.nested(""))
	if err != nil {
		return err
	}
	defer nested.Release()
	err = inOrder(
		func() error { return datadir.SetMarker(d.FS, d.flat(datadir.MoveName), true) },
		d.prepareMove,
		d.moveEntries,
		d.finishFlatMigration,
		d.stamp,
		d.removeFlatFiles,
		func() error { return datadir.SetMarker(d.FS, d.flat(datadir.MoveName), false) })
	if err != nil {
		return fmt.Errorf("move the member's files to %s: %w; the next start resumes the move", nested.Dir, err)
	}
	return nil
}

// CheckMove returns the error with which Move would reject the member's WAL. It changes nothing.
func (d Dirs) CheckMove() error {
	if !d.hasFilesToMove() {
		return nil
	}
	_, err := d.withOneWAL()
	return err
}

func (d Dirs) hasFilesToMove() bool {
	_, err := datadir.ReadManifest(d.FS, d.Data)
	return !errors.Is(err, os.ErrNotExist) || datadir.IsMigrating(d.FS, d.Data)
}

// prepareMove creates the links and the placeholders. Without those, an older release would take a directory whose
// identity has moved for an empty one.
func (d Dirs) prepareMove() error {
	if !d.hasFilesToMove() {
		return nil
	}
	d, err := d.withOneWAL()
	if err != nil {
		return err
	}
	return inOrder(d.linkVolumes,
		func() error { return d.Link(d.nested("")) },
		func() error { return datadir.BlockEtcd(d.FS, d.nested("")) })
}

// withOneWAL returns d without a --wal-dir that the member has ignored. It fails if the member has a second WAL.
func (d Dirs) withOneWAL() (Dirs, error) {
	keeps, err := d.keepsWAL()
	if err != nil {
		return d, err
	}
	if keeps {
		if err := d.checkIgnoredWAL(); err != nil {
			return d, err
		}
		d.WAL = ""
	}
	return d, d.checkOneWAL()
}

// keepsWAL reports whether the member has run without using --wal-dir. Up to 0.5.0 that setting was ignored, so it may
// name a disk that is not mounted, or that does not outlast a container.
func (d Dirs) keepsWAL() (bool, error) {
	if !d.IgnoresWAL(d.Data) || !datadir.HasRun(d.FS, d.Data) {
		return false, nil
	}
	return datadir.HasWAL(d.FS, d.flat(datadir.WALDir))
}

// checkIgnoredWAL rejects a --wal-dir that only a flat directory ignores. After the move, Link would take an outdated
// copy there for the member's WAL, or fail, and so would the previous release.
func (d Dirs) checkIgnoredWAL() error {
	hasWAL, err := datadir.HasWAL(d.FS, d.WAL)
	isForeign := false
	if hasWAL {
		isForeign, err = d.hasForeignWAL(d.Data)
	}
	own := d.flat(datadir.WALDir)
	switch {
	case err != nil:
		return condition.Invalidf("this member's WAL is in %s, and --wal-dir cannot be read (%v): remove --wal-dir",
			own, err)
	case hasWAL && !isForeign:
		return condition.Invalidf("this member's WAL is in %s, but --wal-dir %s has one too, which may be an "+
			"outdated copy: remove --wal-dir, or move its files wal-* away", own, d.WAL)
	}
	return nil
}

// checkOneWAL keeps the segments that are about to move from overwriting others with the same names.
func (d Dirs) checkOneWAL() error {
	isJustMigrated := datadir.IsPresent(d.FS, d.flat(datadir.EtcdFilesDir)) && !datadir.HasRun(d.FS, d.Data)
	if isJustMigrated || datadir.IsMigrating(d.FS, d.Data) { // it may have installed its own segments already
		return nil
	}
	own := d.flat(datadir.WALDir)
	for _, target := range []string{d.WAL, d.nested(datadir.WALDir)} {
		if target == "" || datadir.IsSameDir(own, target) {
			continue
		}
		if has, err := datadir.HasWAL(d.FS, target); err != nil {
			return err
		} else if has {
			return condition.Invalidf("%s has another WAL than this member's: move its files wal-* away", target)
		}
	}
	return nil
}

func (d Dirs) moveEntries() error {
	present, err := d.flatEntries()
	for _, name := range datadir.Entries() {
		from, to := d.flat(name), d.nested(name)
		if err == nil && slices.Contains(present, name) && !datadir.IsSameDir(from, to) {
			err = datadir.MoveOwn(d.FS, from, to)
		}
	}
	if err != nil {
		return err
	}
	d.removeFlatWAL(d.nested(datadir.WALDir))
	d.removeFlatWAL(d.nested(fspath.Join(datadir.Replacement.Old, datadir.WALDir)))
	return nil
}

// flatEntries lists the data directory, unless all of it is the operator's: a directory may be marked a second time.
func (d Dirs) flatEntries() ([]string, error) {
	isFlat, err := datadir.HasFlatMember(d.FS, d.Data)
	hasMoved := datadir.IsPresent(d.FS, d.nested(datadir.StampName))
	if err != nil || hasMoved && !isFlat {
		return nil, err
	}
	return d.FS.List(d.Data)
}

// removeFlatWAL removes the flat WAL directory if its segments are in movedTo. One that had none may be the mount point
// of a disk that is not mounted.
func (d Dirs) removeFlatWAL(movedTo string) {
	wal := d.flat(datadir.WALDir)
	if had, _ := datadir.HasWAL(d.FS, movedTo); had && !isVolume(wal) && !datadir.IsSameDir(wal, d.WAL) {
		_ = d.FS.Remove(wal) // anything else in it is etcd's or the operator's
	}
}

// stamp makes the placeholder the moved member's own.
func (d Dirs) stamp() error {
	if !datadir.IsPresent(d.FS, d.nested(datadir.IdentityName)) { // the marker was in an empty directory
		return nil
	}
	return datadir.StampPlaceholder(d.FS, d.nested(""), d.PlaceholderDB)
}

// removeFlatFiles leaves nothing beside the member directory: deployers take only an empty directory for a new one.
func (d Dirs) removeFlatFiles() error {
	info, err := os.Stat(d.flat(datadir.LockName))
	if errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0 { // Balsa's is empty
		_ = d.FS.Remove(d.flat(datadir.LockName)) // Windows keeps a file that is open
	}
	return datadir.RemoveAll(d.FS, d.flat(datadir.StampName))
}
