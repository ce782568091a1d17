package datadir

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// A member's files are in its member directory. That is either the data directory itself, which is then flat, or its
// subdirectory EtcdDir. See docs/adr/0039.

// Nested returns the member directory of a data directory that is not flat.
func Nested(dataDir string) string { return fspath.Join(dataDir, EtcdDir) }

// IsNested reports whether a member directory is the EtcdDir of a data directory.
func IsNested(fsys vfs.FS, dir string) bool {
	if fspath.Base(dir) != EtcdDir {
		return false
	}
	// A data directory may have this name too, and a member directory may contain a stray copy of another.
	return !IsPresent(fsys, Nested(dir)) || IsPresent(fsys, fspath.Join(dir, SnapDir)) ||
		IsPresent(fsys, fspath.Join(dir, WALDir, WALPlaceholderName))
}

// dataDirOf returns the data directory of a member directory.
func dataDirOf(fsys vfs.FS, dir string) string {
	if IsNested(fsys, dir) {
		return fspath.Dir(fspath.Clean(dir))
	}
	return dir
}

// MemberDir returns where a server with this data directory has its files, or will create them. It returns dataDir
// while that has etcd's files, and while files move in or out of EtcdDir.
func MemberDir(fsys vfs.FS, dataDir string) (string, error) {
	outer, err := List(fsys, dataDir)
	if err != nil {
		return dataDir, err
	}
	if isFlat, err := staysFlat(fsys, dataDir, outer); isFlat || err != nil {
		return dataDir, err
	}
	nested := Nested(dataDir)
	inner, err := List(fsys, nested)
	if isHidden(err) { // InspectWithEtcd explains it
		return dataDir, nil
	}
	if err != nil {
		return nested, err
	}
	return chooseMemberDir(fsys, dataDir, inner)
}

// staysFlat reports whether a data directory with these entries is the member directory, whatever EtcdDir has.
func staysFlat(fsys vfs.FS, dataDir string, names []string) (bool, error) {
	if hasAny(names, Rollback.Clearing, MoveName) {
		return true, nil
	}
	if !hasMember(names) {
		return false, nil
	}
	// Without EtcdDir, a file with one of these names may be all that is left of a corrupt member.
	for _, name := range []string{IdentityName, Replacement.Clearing} {
		if hasAny(names, name) && !hasAny(names, EtcdDir) && !isDir(fsys, fspath.Join(dataDir, name)) {
			return true, nil
		}
	}
	if hasAny(names, Replacement.Clearing) && isDir(fsys, fspath.Join(dataDir, Replacement.Old)) {
		return true, nil
	}
	return HasFlatMember(fsys, dataDir)
}

// chooseMemberDir is MemberDir for a data directory whose EtcdDir has the entries inner.
func chooseMemberDir(fsys vfs.FS, dataDir string, inner []string) (string, error) {
	nested := Nested(dataDir)
	if hasMember(inner) && !IsFreshRestore(fsys, nested) {
		return nested, nil
	}
	isEtcds := !hasMember(inner) && (HasEtcdDB(fsys, dataDir) || IsMigrating(fsys, dataDir))
	if isFlat, err := HasFlatData(fsys, dataDir); isFlat || isEtcds || err != nil {
		return dataDir, err
	}
	return nested, nil
}

// Find is MemberDir for callers that create flat directories, or none. It returns dir unless a server has files in its
// EtcdDir, and also with an error.
func Find(fsys vfs.FS, dir string) (string, error) {
	if dir == "" {
		return dir, nil
	}
	outer, err := listAccessible(fsys, dir)
	if err != nil || !hasAny(outer, EtcdDir) {
		return dir, err
	}
	if isFlat, err := staysFlat(fsys, dir, outer); isFlat || err != nil {
		return dir, err
	}
	inner, err := listAccessible(fsys, Nested(dir))
	// An application may have a directory of its own with this name.
	isServers := hasAny(inner, StampName, OriginName, Restore.Work, ReplacingName, StoreDir)
	if !isServers && hasAny(inner, WALDir) {
		var wal []string
		wal, err = listAccessible(fsys, fspath.Join(Nested(dir), WALDir))
		isServers = hasAny(wal, WALPlaceholderName)
	}
	if err != nil || !isServers {
		return dir, err
	}
	return chooseMemberDir(fsys, dir, inner)
}

// listAccessible is List without an error for a file, or for another user's directory. Otherwise an application could
// not start beside its own file with the name EtcdDir, or beside etcd's data.
func listAccessible(fsys vfs.FS, dir string) ([]string, error) {
	names, err := List(fsys, dir)
	if errors.Is(err, oserr.NotDir) || errors.Is(err, fs.ErrPermission) {
		return nil, nil
	}
	return names, err
}

// HasFlatData reports whether a data directory has a member's data outside EtcdDir and the volumes that it links to.
// That includes data which is being set aside.
func HasFlatData(fsys vfs.FS, dataDir string) (bool, error) {
	if has, err := exists(fsys, fspath.Join(dataDir, EtcdRestore.Old)); has || err != nil && !isOthersFile(err) {
		return has, err
	}
	return hasFlatFiles(fsys, dataDir, IdentityName)
}

// HasFlatMember reports whether the entries beside EtcdDir are a member's. Unlike HasFlatData, it is also true if
// only metadata is left, as during a move.
func HasFlatMember(fsys vfs.FS, dataDir string) (bool, error) {
	return hasFlatFiles(fsys, dataDir, identifyingFiles()...)
}

// hasFlatFiles looks for a member's data, and for the given metadata files.
func hasFlatFiles(fsys vfs.FS, dataDir string, metadata ...string) (bool, error) {
	names, err := List(fsys, dataDir)
	if err != nil || hasAny(names, SummaryName) {
		return err == nil, err
	}
	isCopyOfMember := IsPresent(fsys, fspath.Join(dataDir, MirrorDir, WALDir))
	if !isCopyOfMember {
		metadata = append(metadata, fspath.Join(MirrorDir, IdentityName))
	}
	for _, name := range metadata {
		if has, err := hasMagicPrefix(fsys, fspath.Join(dataDir, name)); has || err != nil && !isOthersFile(err) {
			return has, err
		}
	}
	for _, name := range append(Volumes(), Restore.Work) {
		has, err := hasOwnData(fsys, fspath.Join(dataDir, name))
		if err != nil && !isOthersFile(err) {
			return false, err
		}
		//mutant:true 2 linked-volume-taken-for-another-member
		if has && !IsSameDir(fspath.Join(dataDir, name), fspath.Join(Nested(dataDir), name)) {
			return true, nil
		}
	}
	return false, nil
}

// IsFreshRestore reports whether a member directory was restored from a backup, and has never run.
func IsFreshRestore(fsys vfs.FS, dir string) bool {
	return IsUnstarted(fsys, dir) && IsRestore(fsys, dir)
}

// IsUnusedRestore is like IsFreshRestore, but also true for the restore of a large store, which comes with a WAL.
func IsUnusedRestore(fsys vfs.FS, dir string) (bool, error) {
	names, err := List(fsys, dir)
	if err != nil || hasAny(names, epochFile.Name, historyFile.Name) {
		return false, err
	}
	return IsRestore(fsys, dir), nil
}

// IsRestore reports whether the cluster of a member directory was restored from a backup.
func IsRestore(fsys vfs.FS, dir string) bool {
	m, err := ReadManifest(fsys, dir)
	return err == nil && ReadOrigin(fsys, dir, m.ClusterID).Kind == FromBackup
}

// IsUnstarted is the opposite of HasRun, except that one lost file does not make it true.
func IsUnstarted(fsys vfs.FS, dir string) bool {
	names, err := fsys.List(dir)
	hasWAL, errWAL := HasWAL(fsys, fspath.Join(dir, WALDir))
	return err == nil && errWAL == nil && !hasWAL && !hasAny(names, epochFile.Name, historyFile.Name, SummaryName)
}

// HasWAL reports whether a directory has segments of Balsa's WAL.
func HasWAL(fsys vfs.FS, walDir string) (bool, error) {
	return hasFile(fsys, walDir, fspath.Base(LiveSegments))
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

// Exists reports whether a file exists. It does not look into a parent that is a file, or another user's.
func Exists(fsys vfs.FS, name string) (bool, error) {
	has, err := exists(fsys, name)
	if isOthersFile(err) {
		return false, nil
	}
	return has, err
}

// IsPresent reports whether a file exists. It is false if its directory cannot be listed, so use Exists where an
// absence lets files be overwritten.
func IsPresent(fsys vfs.FS, name string) bool {
	has, _ := exists(fsys, name)
	return has
}

// isHidden reports whether a directory that cannot be listed may have data.
func isHidden(err error) bool { return errors.Is(err, fs.ErrPermission) || oserr.IsDataLoss(err) }
