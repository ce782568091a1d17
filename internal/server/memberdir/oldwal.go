package memberdir

import (
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/wal"
)

// SetAsideOldWAL makes way in --wal-dir for a restore in the member directory dir that has never run. It returns where
// the old WAL is, or "". That is inside --wal-dir, so the move needs no space, and outlasts a repeated restore.
func (d Dirs) SetAsideOldWAL(dir string) (movedTo string, _ error) {
	if dir == d.Data || !d.IgnoresWAL(dir) {
		return "", nil
	}
	if isOld, err := d.hasOldWAL(dir); !isOld {
		return "", err
	}
	lock, err := lockWAL(d.WAL)
	if err != nil { // another server is running on it
		return "", nil
	}
	defer lock.Close()
	partial := fspath.Join(d.WAL, datadir.PartialName)
	movedTo = fspath.Join(d.WAL, newReplacedName())
	err = inOrder(
		func() error { return datadir.MoveFiles(d.FS, d.WAL, partial, fspath.Base(datadir.Segments)) },
		func() error { return datadir.Rename(d.FS, partial, movedTo) })
	if err != nil {
		return "", fmt.Errorf("move the old WAL in %s aside: %w; the next start resumes the move", d.WAL, err)
	}
	return movedTo, nil
}

// hasOldWAL reports whether --wal-dir has the WAL of a member that the restore in dir has displaced.
func (d Dirs) hasOldWAL(dir string) (bool, error) {
	if isUnused, err := datadir.IsUnusedRestore(d.FS, dir); !isUnused {
		return false, err
	}
	// That member can still start, and would miss its WAL.
	if owner, err := d.otherOwner(dir, d.WAL); owner != "" || err != nil {
		return false, err
	}
	if hasStarted, err := datadir.Exists(d.FS, fspath.Join(d.WAL, datadir.PartialName)); hasStarted || err != nil {
		return hasStarted, err
	}
	// If dir is a copy from before the first start, the WAL is its own, and has acknowledged writes.
	return d.hasForeignWAL(dir)
}

// hasForeignWAL reports whether the segments in --wal-dir were written for another directory than dir and its copies.
func (d Dirs) hasForeignWAL(dir string) (bool, error) {
	own, err := datadir.ReadManifest(d.FS, dir)
	if err != nil { // the inspection of the directory reports it
		return false, nil
	}
	log, err := wal.Read(d.FS, d.WAL, wal.Options{ID: own.Incarnation})
	switch {
	case err == nil:
		return false, log.Close()
	case condition.Of(err) == condition.ForeignFiles:
		return true, nil
	case errors.Is(err, wal.ErrCorrupt):
		return false, nil
	}
	return false, err
}

// IsBehindWAL reports whether the member directory dir was stopped cleanly, and --wal-dir has later entries. It is then
// a copy, which was put back without its WAL. After an error it reports false, and the start reports the error.
func (d Dirs) IsBehindWAL(dir string) bool {
	own, err := datadir.ReadManifest(d.FS, dir)
	if err != nil {
		return false
	}
	// dir has no segments, so this reads only the summary.
	summary := fspath.Join(dir, datadir.SummaryName)
	stopped, err := wal.Salvage(d.FS, dir, wal.Options{ID: own.Incarnation, Summary: summary})
	if err != nil || !stopped.Sealed {
		return false
	}
	log, err := wal.Read(d.FS, d.WAL, wal.Options{ID: own.Incarnation})
	if err != nil {
		return false
	}
	defer log.Close()
	return slices.ContainsFunc(stopped.Groups(), func(g wal.Summary) bool {
		return log.Group(g.Group).LastIndex > g.LastIndex
	})
}
