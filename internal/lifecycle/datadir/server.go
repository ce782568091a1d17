package datadir

import (
	"errors"
	"path"
	"strings"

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
	if err != nil || !has || s.Err != nil || s.StoreOwner != (Identity{}) {
		return err
	}
	return ownerFile.Write(fsys, path.Join(dir, StoreDir), s.Identity.body())
}

const placeholderName = EtcdDir + "/snap"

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
