package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"syscall"

	"github.com/balsa-raft/balsa/vfs"
)

// A member's files are in its member directory. That is either the data directory itself, which is then flat, or its
// subdirectory EtcdDir. See docs/adr/0039.

// Nested returns the member directory of a data directory that is not flat.
func Nested(dataDir string) string { return path.Join(dataDir, EtcdDir) }

// IsNested reports whether a member directory is the EtcdDir of a data directory.
func IsNested(fsys vfs.FS, dir string) bool {
	if path.Base(dir) != EtcdDir {
		return false
	}
	// A data directory may have this name too, and a member directory may contain a stray copy of another.
	return !isPresent(fsys, Nested(dir)) || isPresent(fsys, path.Join(dir, SnapDir)) ||
		isPresent(fsys, path.Join(dir, WALDir, WALPlaceholderName))
}

// dataDirOf returns the data directory of a member directory.
func dataDirOf(fsys vfs.FS, dir string) string {
	if IsNested(fsys, dir) {
		return path.Dir(path.Clean(dir))
	}
	return dir
}

// MemberDir returns where a server with this data directory has its files, or will create them. It returns dataDir
// while that has etcd's files, and while files move in or out of EtcdDir.
func MemberDir(fsys vfs.FS, dataDir string) (string, error) {
	outer, err := List(fsys, dataDir)
	if err != nil || hasMember(outer) || hasAny(outer, Rollback.Clearing, MoveName) {
		return dataDir, err
	}
	nested := Nested(dataDir)
	inner, err := List(fsys, nested)
	if isHidden(err) { // InspectWithEtcd explains it
		return dataDir, nil
	}
	if err != nil || hasMember(inner) && !IsFreshRestore(fsys, nested) {
		return nested, err
	}
	isEtcds := !hasMember(inner) && (HasEtcdDB(fsys, dataDir) || IsMigrating(fsys, dataDir))
	if isFlat, err := HasFlatData(fsys, dataDir); isFlat || isEtcds || err != nil {
		return dataDir, err
	}
	return nested, nil
}

// Find is MemberDir for callers that create flat directories, or none. It returns dir unless a server has files in its
// EtcdDir. The caller's next operation reports an I/O error.
func Find(fsys vfs.FS, dir string) string {
	if dir == "" {
		return dir
	}
	// An application may have a directory of its own with this name.
	inner, _ := fsys.List(Nested(dir))
	isServers := hasAny(inner, StampName, OriginName, Restore.Work, ReplacingName, StoreDir) ||
		hasAny(inner, WALDir) && isPresent(fsys, path.Join(Nested(dir), WALDir, WALPlaceholderName))
	if !isServers {
		return dir
	}
	found, _ := MemberDir(fsys, dir)
	return found
}

// FindStore is Find for the path of a disk store, as programs spell it that expect a flat directory.
func FindStore(fsys vfs.FS, store string) string {
	if isEmpty, _ := IsEmptyVolume(fsys, store); !isEmpty || path.Base(store) != StoreDir {
		return store
	}
	return path.Join(Find(fsys, path.Dir(path.Clean(store))), StoreDir)
}

// HasFlatData reports whether a data directory has a member's data outside EtcdDir and the volumes that it links to.
func HasFlatData(fsys vfs.FS, dataDir string) (bool, error) {
	for _, pattern := range []string{
		IdentityName, MirrorDir, SummaryName, Segments, Snapshots, Stores, Restore.Work + "/*", EtcdRestore.Old,
	} {
		in := path.Dir(pattern)
		has, err := hasFile(fsys, dataDir, pattern)
		if err != nil && !errors.Is(err, syscall.ENOTDIR) { // the operator's file may have such a name
			return false, err
		}
		//mutant:true 2 linked-volume-taken-for-another-member
		if has && !IsSameDir(path.Join(dataDir, in), path.Join(Nested(dataDir), in)) {
			return true, nil
		}
	}
	return false, nil
}

// IsFreshRestore reports whether a member directory was restored from a backup, and has never run.
func IsFreshRestore(fsys vfs.FS, dir string) bool {
	if !isUnstarted(fsys, dir) {
		return false
	}
	m, err := ReadManifest(fsys, dir)
	return err == nil && ReadOrigin(fsys, dir, m.ClusterID).Kind == FromBackup
}

// isUnstarted is the opposite of HasRun, except that one lost file does not make it true.
func isUnstarted(fsys vfs.FS, dir string) bool {
	names, err := fsys.List(dir)
	hasWAL, errWAL := HasWAL(fsys, path.Join(dir, WALDir))
	return err == nil && errWAL == nil && !hasWAL && !hasAny(names, epochFile.Name, historyFile.Name, SummaryName)
}

// HasWAL reports whether a directory has segments of Balsa's WAL.
func HasWAL(fsys vfs.FS, walDir string) (bool, error) {
	return hasFile(fsys, walDir, path.Base(LiveSegments))
}

// IsSameDir reports whether two paths of the operating system lead to one directory.
func IsSameDir(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// IsLink reports whether a path of the operating system is a symbolic link.
func IsLink(name string) bool {
	_, err := os.Readlink(name)
	return err == nil
}

// hasMember reports whether these are the entries of a member directory.
func hasMember(names []string) bool {
	return hasAny(names, IdentityName, MirrorDir, Replacement.Clearing)
}

func hasAny(names []string, wanted ...string) bool {
	return slices.ContainsFunc(wanted, func(name string) bool { return slices.Contains(names, name) })
}

func isPresent(fsys vfs.FS, name string) bool {
	has, _ := exists(fsys, name)
	return has
}

// isHidden reports whether a directory that cannot be listed may have data.
func isHidden(err error) bool { return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EIO) }
