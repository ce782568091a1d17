package datadir

import (
	"errors"
	"io/fs"
	"path"
	"strings"
	"syscall"

	"github.com/balsa-raft/balsa/vfs"
)

// The metadata that only a server's directory has.

// ownerFile is in StoreDir, and has the identity of the directory that has created the store.
var ownerFile = File{Name: "owner", Noun: "a store owner", Magic: "BALSAOW1", BodyBytes: identityBytes}

// ClaimStore records the directory's identity in its store, if it has a store without a valid record. Otherwise the
// store of another cluster would be accepted as this member's whenever the log has an entry with its index and term.
func ClaimStore(fsys vfs.FS, dir string) error {
	s, err := Inspect(fsys, dir)
	has, _ := exists(fsys, path.Join(dir, StoreDir))
	isUnclaimed := has && s.StoreOwner == (Identity{})
	if err != nil || s.Err != nil || !isUnclaimed {
		return err
	}
	return ownerFile.Write(fsys, path.Join(dir, StoreDir), s.Identity.body())
}

const (
	placeholderName = EtcdDir + "/snap"
	etcdSegments    = EtcdDir + "/wal/[0-9]*.wal"
)

// BlockEtcd puts a file at the path of etcd's directory member/snap. Without it, an etcd that is started on dir by
// mistake bootstraps an empty cluster. 0.1.0 and 0.2.0 do not start there either.
func BlockEtcd(fsys vfs.FS, dir string) error {
	const notice = "This data directory belongs to Balsa. This file keeps etcd from starting an empty cluster here.\n" +
		"To return to etcd, see docs/operate/migrate-from-etcd.md.\n"
	if blocksEtcd(fsys, dir) {
		return nil
	}
	write := func(in string) error {
		return errors.Join(fsys.MkdirAll(in), WriteFile(fsys, path.Join(in, "snap"), strings.NewReader(notice)))
	}
	final, temp := path.Join(dir, EtcdDir), path.Join(dir, etcdTempDir)
	if has, err := exists(fsys, final); err != nil {
		return err
	} else if has {
		return write(final)
	}
	// After a crash, a directory without the file would look like an etcd directory that has lost its db.
	if err := write(temp); err != nil {
		return err
	}
	return Rename(fsys, temp, final)
}

func blocksEtcd(fsys vfs.FS, dir string) bool {
	has, _ := exists(fsys, path.Join(dir, placeholderName))
	_, notDir := fsys.List(path.Join(dir, placeholderName))
	return has && notDir != nil
}

func (s *State) readServerFiles(fsys vfs.FS) {
	if body, err := ownerFile.Read(fsys, path.Join(s.Dir, StoreDir)); err == nil {
		s.StoreOwner = identityOf(body)
	}
	s.BlocksEtcd = blocksEtcd(fsys, s.Dir)
	_, err := fsys.List(path.Join(s.Dir, placeholderName))
	s.HasEtcdDir = err == nil
}

// InspectWithEtcd is Inspect, but also detects the kinds Etcd, Mixed and StrayEtcd. These hide the state of Balsa's own
// files, which the tools for a stopped member need.
func InspectWithEtcd(fsys vfs.FS, dir string) (State, error) {
	s, err := Inspect(fsys, dir)
	if err != nil || s.Kind == RollingBack {
		return s, err
	}
	// An application may have files of its own with the names of these directories, so not every error counts.
	_, errSnap := fsys.List(path.Join(dir, placeholderName))
	isHidden := errors.Is(errSnap, fs.ErrPermission) || errors.Is(errSnap, syscall.EIO)
	hasEtcdWAL, _ := hasFile(fsys, dir, etcdSegments)
	switch {
	//mutant:false etcd-directory-taken-for-empty
	case s.Member == 0 && s.hasEtcdData(fsys):
		s.Kind = Etcd
	case s.HasEtcdDir:
		s.Kind = Mixed
	//mutant:false unreadable-etcd-directory-taken-for-empty
	case s.Kind == Empty && isHidden:
		s.Kind = StrayEtcd
		s.Err = invalid("%s is etcd's data directory, but its db cannot be read: %v; give this user access to all "+
			"of its files", dir, errSnap)
	case s.Kind == Empty && hasEtcdWAL:
		s.Kind = StrayEtcd
		s.Err = invalid("%s is etcd's data directory, but its db cannot be read: put %s back, or empty the directory",
			dir, placeholderName)
	}
	return s, nil
}

// hasEtcdData reports whether etcd's files are in place, or were set aside by a migration that has not finished.
func (s *State) hasEtcdData(fsys vfs.FS) bool {
	return s.HasEtcdDir || s.HasEtcdFiles && IsMigrating(fsys, s.Dir)
}

// IsMigrating reports whether a migration from etcd is committed, and has not moved all files into place.
func IsMigrating(fsys vfs.FS, dir string) bool {
	has, _ := exists(fsys, path.Join(dir, Migration.Filling))
	return has
}

// FindStores returns the subdirectories that have a disk store, unless that is known to be another member's. An
// application that opens the store itself may have chosen another name than StoreDir.
func FindStores(fsys vfs.FS, dir string) (paths []string) {
	own, _ := ReadManifest(fsys, dir)
	names, _ := fsys.List(dir)
	for _, name := range names {
		has, _ := hasFile(fsys, path.Join(dir, name), path.Base(Stores))
		body, err := ownerFile.Read(fsys, path.Join(dir, name))
		isForeign := err == nil && identityOf(body).Incarnation != own.Incarnation
		isTemporary := path.Ext(name) == ".tmp"
		if has && !isForeign && !isTemporary {
			paths = append(paths, path.Join(dir, name))
		}
	}
	return paths
}

// StorePath returns the disk store of a stopped member: StoreDir or, if that does not exist, the only other one.
func StorePath(fsys vfs.FS, dir string) string {
	standard := path.Join(dir, StoreDir)
	if has, err := exists(fsys, standard); has || err != nil {
		return standard
	}
	if found := FindStores(fsys, dir); len(found) == 1 {
		return found[0]
	}
	return standard
}
