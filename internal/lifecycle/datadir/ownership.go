package datadir

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// An operator's files may have the names of a member's entries. For example, a job saves etcd's backups as
// snapshots/monday.db, because the data directory is the only volume. Two rules keep such files in place:
//
//   - Nothing beside EtcdDir is Balsa's, unless HasFlatMember finds files that only Balsa writes.
//   - In a member's subdirectories, only the files with generated names are Balsa's: see ownNames.

const magicPrefix = "BALSA"

const digit, hexDigit = "[0-9]", "[0-9a-f]"

var (
	number        = strings.Repeat(hexDigit, 16)
	storeNames    = withDigits("store-", digit, 7) // a date has more digits
	snapshotNames = slices.Concat(withNumbers("snap"), withNumbers("ckpt"))
	segmentNames  = append(withDigits(segmentPrefix, hexDigit, 16), segmentPrefix+"*.tmp")
	// A repair keeps an old log in a subdirectory of EvidenceDir.
	oldLogDirs  = patterns{"wal-" + strings.Repeat(digit, 8), "group-" + number}
	oldLogNames = slices.Concat(segmentNames, snapshotNames,
		patterns{"summary", "summary.moving", "summary.rebuilding"})
	storeDirNames = append(patterns{"current", "current.copy", LockName, ownerFile.Name, "scrub"}, storeNames...)
	evidenceNames = append(patterns{"segment", "snapshot", "replaced", StoreDir}, oldLogDirs...)
	restoreNames  = patterns{"committed", "old", "manual", "partial", "prepared-*"}
)

// patterns are for path.Match. Package regexp would add 100 KB to the playground's binary.
type patterns []string

// match reports whether a name matches one of the patterns, or is the temporary file of such a name: see WriteFile.
func (ps patterns) match(name string) bool {
	final := strings.TrimSuffix(name, ".new")
	return slices.ContainsFunc(ps, func(pattern string) bool {
		matches, _ := path.Match(pattern, final) // the patterns are valid
		return matches
	})
}

// withDigits matches the prefix with at least one digit.
func withDigits(prefix, digit string, digitsMax int) (all patterns) {
	for n := 1; n <= digitsMax; n++ {
		all = append(all, prefix+strings.Repeat(digit, n))
	}
	return all
}

// withNumbers matches the prefix with three or four numbers, and any extension.
func withNumbers(prefix string) patterns {
	three := prefix + strings.Repeat("-"+number, 3)
	four := three + "-" + number
	return patterns{three, three + ".*", four, four + ".*"}
}

// IsForeign reports whether a file in one of a member's subdirectories was not created by Balsa.
func IsForeign(dir, name string) bool {
	own := ownNames(fspath.Base(dir))
	if oldLogDirs.match(fspath.Base(dir)) {
		own = oldLogNames
	}
	return own != nil && !own.match(name)
}

// ListByOwner lists one of a member's subdirectories, which need not exist. It omits lost+found.
func ListByOwner(fsys vfs.FS, dir string) (own, foreign []string, _ error) {
	names, err := List(fsys, dir)
	// An application's kv.Disk names its files itself. Left in place, they would be the next member's state.
	isCustomStore := fspath.Base(dir) == StoreDir && slices.Contains(names, ownerFile.Name) &&
		!slices.ContainsFunc(names, storeNames.match)
	for _, name := range names {
		switch {
		case name == LostAndFound:
		//mutant:false 1 operators-file-taken-for-own
		case IsForeign(dir, name) && !isCustomStore:
			foreign = append(foreign, name)
		default:
			own = append(own, name)
		}
	}
	return own, foreign, err
}

// ownParts returns what is Balsa's of one of a member's Entries, relative to the entry: "." for the whole entry, or
// some of its files.
func ownParts(fsys vfs.FS, entry string) ([]string, error) {
	name := fspath.Base(entry)
	if ownNames(name) == nil {
		isOwn, err := isFile(fsys, entry) // Balsa's entry with this name is a file
		//mutant:false unlisted-directory-taken-for-own-file
		if !isOwn {
			return nil, err
		}
		return []string{"."}, err
	}
	own, foreign, err := ListByOwner(fsys, entry)
	if errors.Is(err, oserr.NotDir) {
		return nil, nil
	}
	// The next member uses the same disk. The WAL's directory may be the mount point of a disk that is missing.
	staysInPlace := name == WALDir || slices.Contains(Volumes(), name) && IsLink(entry)
	//mutant:false 1 unlisted-directory-taken-for-own
	if err != nil || staysInPlace || len(foreign) > 0 {
		return own, err
	}
	return []string{"."}, nil
}

// MoveOwn is Move for one of a member's Entries. It leaves what Balsa has not created.
func MoveOwn(fsys vfs.FS, from, to string) error {
	parts, err := ownParts(fsys, from)
	if err != nil || len(parts) == 0 {
		return err
	}
	if parts[0] == "." {
		return Move(fsys, from, to)
	}
	return moveAll(fsys, from, to, parts)
}

// removeOwn is RemoveAll for one of a member's Entries. It leaves what Balsa has not created.
func removeOwn(fsys vfs.FS, entry string) error {
	parts, err := ownParts(fsys, entry)
	if err != nil {
		return err
	}
	return removeEach(fsys, entry, parts)
}

// hasOwnData reports whether a member's subdirectory has a log, a snapshot, a store or a restore.
func hasOwnData(fsys vfs.FS, dir string) (bool, error) {
	names, err := List(fsys, dir)
	isData := ownNames(fspath.Base(dir))
	if fspath.Base(dir) == StoreDir {
		isData = storeNames
	}
	return slices.ContainsFunc(names, isData.match), err
}

// hasMagicPrefix reports whether a file starts as Balsa's metadata files do.
func hasMagicPrefix(fsys vfs.FS, name string) (bool, error) {
	start, err := (&File{Name: name, Magic: magicPrefix}).readIn(fsys, "")
	return strings.HasPrefix(string(start), magicPrefix), ioError(err)
}

// isOthersFile reports whether an error says that a file is another user's, or of another type than Balsa's would be.
func isOthersFile(err error) bool {
	return errors.Is(err, oserr.NotDir) || errors.Is(err, syscall.EISDIR) || errors.Is(err, fs.ErrPermission)
}

// IsKept reports whether a directory has old files, which a migration, a restore or a recovery has kept.
func IsKept(name string) bool {
	return name == EtcdFilesDir || strings.HasPrefix(name, "before-") || strings.HasPrefix(name, ReplacedPrefix)
}

// ForeignEntries returns the paths of the files that are among a member's own, although Balsa has not created them. It
// includes the old files that the member directory keeps, and omits hidden files and other disks.
func ForeignEntries(fsys vfs.FS, dir string) (paths []string) {
	names, _ := fsys.List(dir)
	for _, name := range names {
		entry := fspath.Join(dir, name)
		switch {
		case IsLink(entry), name == WALDir, !isDir(fsys, entry): // the WAL's directory has files of etcd too
		case IsKept(name):
			paths = append(paths, ForeignEntries(fsys, entry)...)
		case ownNames(name) != nil:
			paths = append(paths, visibleForeignFiles(fsys, entry)...)
		case slices.Contains(Entries(), name):
			paths = append(paths, entry)
		}
	}
	if slices.Contains(names, EvidenceDir) {
		paths = append(paths, ForeignEntries(fsys, fspath.Join(dir, Replacement.Old))...)
	}
	return paths
}

func visibleForeignFiles(fsys vfs.FS, dir string) (paths []string) {
	_, foreign, _ := ListByOwner(fsys, dir)
	for _, name := range foreign {
		if !strings.HasPrefix(name, ".") && !IsSystemFile(name) {
			paths = append(paths, fspath.Join(dir, name))
		}
	}
	return paths
}

// HasOnlyOwnFiles reports whether a data directory is missing, or has a member's files and nothing else. It is
// false after a failed read, because the caller would delete the directory.
func HasOnlyOwnFiles(fsys vfs.FS, dataDir string) bool {
	checked := &checkedFS{FS: fsys}
	//mutant:true 2 unread-files-taken-for-own
	return hasOnlyOwnFiles(checked, dataDir) && checked.err == nil
}

func hasOnlyOwnFiles(fsys vfs.FS, dataDir string) bool {
	dir, err := Find(fsys, dataDir)
	if err != nil || len(ForeignEntries(fsys, dir)) > 0 {
		return false
	}
	outer := []string{EtcdDir, CertsDir, LockName}
	inner := slices.Concat(outer, Entries(), []string{SnapDir, StampName})
	others, err := ListBesidePlaceholder(fsys, fspath.Join(dir, SnapDir))
	if err != nil || len(others) > 0 {
		return false
	}
	return hasOnly(fsys, dir, inner...) && (dir == dataDir || hasOnly(fsys, dataDir, outer...))
}

func hasOnly(fsys vfs.FS, dir string, allowed ...string) bool {
	names, err := List(fsys, dir)
	isOther := func(name string) bool { return !slices.Contains(allowed, strings.TrimSuffix(name, ".new")) }
	return err == nil && !slices.ContainsFunc(names, isOther)
}
