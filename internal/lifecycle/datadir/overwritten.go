package datadir

import (
	"errors"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// PartialName has the files that are being set aside, and is renamed once it has them all. It is in the data directory
// or in --wal-dir. Until then it keeps the work from being forgotten: the last files to move may not show whose they
// are.
const PartialName = ReplacedPrefix + "partial"

// detectOverwrite sets the kinds Swapped and Mixed if a restore was copied over a member's files.
//
// The file list alone does not show that. A release that does not know the list leaves it in place, and the files that
// it lacks then have acknowledged writes of the restored member.
func (s *State) detectOverwrite(fsys vfs.FS, dataDir string) error {
	isBusy := slices.Contains([]Kind{RollingBack, Recovering, Restoring, Restored, Unreadable}, s.Kind)
	if isBusy || s.Err != nil && s.Kind != Empty {
		return nil
	}
	if has, err := exists(fsys, fspath.Join(s.Dir, fileListName)); !has {
		return err
	}
	list, err := readFileList(fsys, s.Dir)
	switch {
	case errors.Is(err, ErrCorrupt) && HasRun(fsys, s.Dir):
		return s.rejectPartialCopy(fileListName)
	case errors.Is(err, ErrCorrupt): // a restore by itself does not need its list
		return nil
	case err != nil:
		return err
	case list.incarnation != s.Incarnation:
		return s.rejectPartialCopy(IdentityName)
	}
	lastRun, err := lastIncarnation(fsys, s.Dir)
	if err != nil {
		return err
	}
	//mutant:false own-writes-set-aside-for-a-restore
	if lastRun == s.Incarnation {
		if s.LastStart.Release != "" { // that start has deleted the list
			s.Kind = Mixed
			s.Err = invalid("%s has a restore that has already run here, and was copied over it again: to return to "+
				"the snapshot, move that directory away, and copy the restore once more; to keep the later writes, "+
				"delete its file %s", s.Dir, fileListName)
		}
		return nil
	}
	hasOldMember := lastRun != 0 || s.HasForeignStore() || IsPresent(fsys, fspath.Join(dataDir, PartialName))
	changed, err := list.firstChanged(fsys, s.Dir)
	switch {
	case err != nil:
		return err
	//mutant:false partial-copy-displaces-the-member
	case hasOldMember && changed != "":
		return s.rejectPartialCopy(changed)
	case changed != "": // an interrupted first start may have changed it
		return nil
	case !hasOldMember:
		if isMixed, err := list.hasMixedStore(fsys, s.Dir); !isMixed {
			return err
		}
	}
	s.Kind, s.IsOverwritten = Swapped, true
	return nil
}

// detectIncompleteRestore keeps a restore whose snapshot was not copied from starting as an empty cluster. Only a
// restore has previous cluster IDs before its first start, and only one that is Replacing gets its state from a peer.
func (s *State) detectIncompleteRestore(fsys vfs.FS) error {
	if s.Kind != Usable || len(s.PreviousIDs) == 0 || s.Replacing || !IsUnstarted(fsys, s.Dir) {
		return nil
	}
	has, err := hasFile(fsys, s.Dir, Snapshots)
	//mutant:true restore-without-its-snapshot-starts-empty
	if has || err != nil {
		return err
	}
	s.Kind = Unusable
	cause := errorf("%w: %s has only a part of a restore, without its snapshot, so copy all of it again", ErrCorrupt,
		s.Dir)
	s.Err = condition.New(condition.Unusable, cause, replaceOrRestore(), ErrDataDirLost)
	return nil
}

func (s *State) rejectPartialCopy(name string) error {
	s.Kind = Mixed
	s.Err = invalid("%s has only a part of a restore, whose file %s is missing or differs: copy all of the restored "+
		"directory again. If nothing was to be restored, delete its file %s", s.Dir, name, fileListName)
	return nil
}

// lastIncarnation returns the incarnation of the member that has last run in dir, or zero if that is not known.
func lastIncarnation(fsys vfs.FS, dir string) (uint64, error) {
	history, err := historyFile.Read(fsys, dir)
	if errors.Is(err, ErrCorrupt) {
		return 0, nil
	}
	if len(history) < identityBytes {
		return 0, ioError(err)
	}
	return identityOf(history).Incarnation, nil
}

// hasMixedStore reports whether the restore that l lists was copied over an earlier one, and neither has run. A copy
// replaces only the files with the same names. So the store's directory also has files that l does not list, such as
// the marker of the earlier MANIFEST, and Pebble could open the state of either restore.
func (l fileList) hasMixedStore(fsys vfs.FS, dir string) (bool, error) {
	isStore := func(name string) bool { return strings.HasPrefix(name, Stores[:len(Stores)-1]) }
	hasStore := slices.ContainsFunc(l.entries, func(f listedFile) bool { return isStore(f.name) })
	if !hasStore || HasRun(fsys, dir) {
		return false, nil
	}
	names, err := l.unlisted(fsys, dir)
	return slices.ContainsFunc(names, isStore), err
}

// MoveOverwritten moves the old member's files from a directory that IsOverwritten to PartialName in dataDir. The
// caller renames that. Until then, the directory is still IsOverwritten after a crash.
func MoveOverwritten(fsys vfs.FS, dir, dataDir string) error {
	list, err := readFileList(fsys, dir)
	if err != nil {
		return err
	}
	//mutant:later 4 restore-not-durable-before-the-member-moves
	if err := list.sync(fsys, dir); err != nil {
		return err
	}
	names, err := list.unlisted(fsys, dir)
	if err != nil {
		return err
	}
	partial := fspath.Join(dataDir, PartialName)
	if err := fsys.MkdirAll(partial); err != nil {
		return err
	}
	for _, name := range names {
		to := fspath.Join(partial, name)
		if err := fsys.MkdirAll(fspath.Dir(to)); err != nil {
			return err
		}
		if err := Move(fsys, fspath.Join(dir, name), to); err != nil {
			return err
		}
	}
	return nil
}
