package datadir

import (
	"cmp"
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

const etcdSegments = EtcdDir + "/wal/[0-9]*.wal"

func (s *State) readServerFiles(fsys vfs.FS) {
	if body, err := ownerFile.Read(fsys, fspath.Join(s.Dir, StoreDir)); err == nil {
		s.StoreOwner = identityOf(body)
	}
	dataDir := dataDirOf(fsys, s.Dir)
	wal := fspath.Join(Nested(dataDir), WALDir) // if it is a link, its placeholder outlasts the member
	s.BlocksEtcd = findPlaceholder(fsys, dataDir) != "" ||
		IsPresent(fsys, fspath.Join(wal, WALPlaceholderName)) && !IsLink(wal)
	s.HasEtcdDir = HasEtcdDB(fsys, dataDir)
	s.HasEtcdFiles = s.HasEtcdFiles || IsPresent(fsys, fspath.Join(dataDir, EtcdFilesDir))
}

// InspectWithEtcd inspects the MemberDir of a server's data directory, and compares it with the rest. The kinds that
// this adds hide the state of Balsa's own files, which the tools for a stopped member need.
func InspectWithEtcd(fsys vfs.FS, dataDir string) (State, error) {
	return inspectChecked(fsys, dataDir, inspectWithEtcd)
}

func inspectWithEtcd(fsys vfs.FS, dataDir string) (State, error) {
	dir, err := MemberDir(fsys, dataDir)
	if err != nil {
		return State{}, err
	}
	s, err := inspectMemberDir(fsys, dataDir, dir)
	if err != nil || s.Kind == RollingBack {
		return s, err
	}
	s.DetectEtcd(fsys, dataDir)
	s.DetectSwap(fsys, dataDir)
	// If 0.6.0 has resumed a later release's migration, the WAL may be in EtcdDir already.
	isSplit := s.Kind == NoWAL && s.HasEtcdFiles && !HasRun(fsys, dir)
	if (s.Kind == Usable || isSplit) && dir == dataDir && IsPresent(fsys, fspath.Join(dir, MoveName)) {
		s.Kind = Moving
	}
	return s, nil
}

// inspectMemberDir is Inspect, except that it does not read an operator's files beside etcd's as if they were Balsa's.
func inspectMemberDir(fsys vfs.FS, dataDir, dir string) (State, error) {
	if dir != dataDir || !HasEtcdDB(fsys, dataDir) && !IsMigrating(fsys, dataDir) {
		return inspect(fsys, dir)
	}
	isFlat, err := HasFlatMember(fsys, dataDir)
	if err != nil {
		return State{}, err
	}
	if isFlat || IsPresent(fsys, fspath.Join(dir, Rollback.Clearing)) {
		return inspect(fsys, dir)
	}
	s := State{Dir: dir, Kind: Empty, Err: fs.ErrNotExist}
	s.readServerFiles(fsys)
	return s, nil
}

// DetectEtcd sets the kinds Etcd, Mixed and StrayEtcd.
func (s *State) DetectEtcd(fsys vfs.FS, dataDir string) {
	// An application may have files of its own with the names of these directories, so not every error counts.
	_, errSnap := fsys.List(fspath.Join(Nested(dataDir), SnapDir))
	hasEtcdWAL, errWAL := hasFile(fsys, dataDir, etcdSegments)
	isHalfMigrated := s.HasEtcdFiles && IsMigrating(fsys, dataDir)
	switch {
	//mutant:false etcd-directory-taken-for-empty
	case s.Member == 0 && (s.HasEtcdDir || isHalfMigrated):
		s.Kind = Etcd
	case s.HasEtcdDir && s.Dir != dataDir:
		s.Kind = Mixed
		s.Err = invalid("%s has both Balsa's data and a db of etcd, in %s: to keep Balsa's, move that file away; to "+
			`use the db, restore it into a new directory with "balsa snapshot restore"`, s.Dir, dbName)
	case s.HasEtcdDir:
		s.Kind = Mixed
		s.Err = invalid("%s has both Balsa's data and etcd's, which is in member/: to keep Balsa's, move member/ "+
			"away; to convert etcd's, move everything else out of the directory", s.Dir)
	//mutant:false unreadable-etcd-directory-taken-for-empty
	case s.Kind == Empty && (isHidden(errSnap) || errors.Is(errWAL, fs.ErrPermission)):
		if !isHidden(errSnap) {
			errSnap = errWAL
		}
		s.Kind = StrayEtcd
		s.Err = invalid("%s may have a member's data, but its member/ cannot be read: %v; give this user access to "+
			"all of its files", dataDir, errSnap)
	case s.Kind == Empty && hasEtcdWAL:
		s.Kind = StrayEtcd
		s.Err = invalid("%s is etcd's data directory, but its db cannot be read: put member/snap back, or empty the "+
			"directory", dataDir)
	}
}

// DetectSwap sets the kinds Swapped and Mixed if an operator has replaced EtcdDir or some of its files, and a start of
// the inspected member would ignore that. It sets Unusable for an incomplete restore, and Unreadable after an error.
func (s *State) DetectSwap(fsys vfs.FS, dataDir string) {
	if s.HasEtcdDir || s.Kind == Etcd || s.Kind == Moving {
		return
	}
	checked := &checkedFS{FS: fsys}
	if err := cmp.Or(s.detectSwap(checked, dataDir), checked.err); err != nil {
		s.Kind, s.Err = Unreadable, err
	}
}

func (s *State) detectSwap(fsys vfs.FS, dataDir string) error {
	before := s.Kind
	if err := s.detectOverwrite(fsys, dataDir); err != nil || s.Kind != before {
		return err
	}
	nested := Nested(s.Dir)
	switch hasOther, isFlat := s.hasSecondMember(fsys), s.Dir == dataDir; {
	case hasOther && !isFlat && (s.Member == 0 || IsFreshRestore(fsys, nested)):
		s.Kind = Mixed
		s.Err = invalid("%s has a member's data, which a server would ignore: put that directory in the place of %s, "+
			"or move it away", nested, s.Dir)
	//mutant:true 2 old-copy-of-member-displaces-the-data
	case hasOther && IsFreshRestore(fsys, nested):
		s.Kind = Swapped
	case hasOther && isFlat:
		s.Kind = Mixed
		choose := remedy.Args{Dir: s.Dir}.Do(remedy.ChooseMember,
			"to use that one, move everything else out of the directory; to use the other, move member/ away")
		s.Err = invalid("%s has the data of two members, one of them in member/: %w", s.Dir, choose.Err())
	case s.BlocksEtcd && HasRun(fsys, s.Dir) && !IsPresent(fsys, fspath.Join(s.Dir, MoveName)):
		if err := checkPlaceholder(fsys, s.Dir); err != nil {
			s.Kind, s.Err = Mixed, err
		}
		return nil
	}
	return s.detectIncompleteRestore(fsys)
}

// hasSecondMember reports whether a member directory has another server's files in its EtcdDir.
func (s State) hasSecondMember(fsys vfs.FS) bool {
	nested := Nested(s.Dir)
	inner, _ := fsys.List(nested)
	if !hasAny(inner, IdentityName, MirrorDir, Restore.Work) || !hasAny(inner, SnapDir, StampName, Restore.Work) {
		return false
	}
	other, _ := ReadManifest(fsys, nested)
	isOwn := other.Member == 0 || other.Identity == s.Identity
	return !isOwn || !IsPresent(fsys, fspath.Join(s.Dir, MoveName))
}

// IsMigrating reports whether a migration from etcd is committed, and has not moved its identity into place.
func IsMigrating(fsys vfs.FS, dir string) bool {
	return IsPresent(fsys, fspath.Join(dir, Migration.Filling, IdentityName))
}
