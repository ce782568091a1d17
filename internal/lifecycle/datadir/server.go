package datadir

import (
	"encoding/binary"
	"errors"
	"path"
	"strings"

	"github.com/balsa-raft/balsa/vfs"
)

// The metadata that only a server's directory has.

var (
	// ownerFile is in StoreDir, and has the identity of the directory that has created the store.
	ownerFile = File{Name: "owner", Noun: "a store owner", Magic: "BALSAOW1", BodyBytes: identityBytes}
	// originFile has an EtcdOrigin: index u64, term u64.
	originFile = File{Name: "etcd-origin", Noun: "an origin", Magic: "BALSAEO1", BodyBytes: 16}
)

// ClaimStore records the directory's identity in its store, if it has one without a valid record. Otherwise the store
// of another cluster would pass for this member's whenever the log has an entry with its index and term.
func ClaimStore(fsys vfs.FS, dir string) error {
	s, err := Inspect(fsys, dir)
	has, _ := exists(fsys, path.Join(dir, StoreDir))
	if err != nil || !has || s.Err != nil || s.StoreOwner == s.Identity {
		return err
	}
	return ownerFile.Write(fsys, path.Join(dir, StoreDir), s.Identity.body())
}

// EtcdOrigin is where etcd's history ends, and that of a migrated cluster starts. etcd cannot have committed an entry
// after Index, or elected a leader after Term. Both are zero if they were not recorded.
type EtcdOrigin struct{ Index, Term uint64 }

// OriginQuery asks a member for its EtcdOrigin. If its directory blocks etcd, the response has its ID, the term as the
// incarnation, and the index as the version.
const OriginQuery = "+origin"

// Write records the origin in dir, unless it is unknown.
func (o EtcdOrigin) Write(fsys vfs.FS, dir string) error {
	if o.Index == 0 {
		return nil
	}
	le := binary.LittleEndian
	return originFile.Write(fsys, dir, le.AppendUint64(le.AppendUint64(nil, o.Index), o.Term))
}

const placeholderName = EtcdDir + "/snap"

// BlockEtcd puts a file in the place of etcd's directory member/snap. Without it, an etcd that is started on dir by
// mistake bootstraps an empty cluster. 0.1.0 and 0.2.0 do not start there either.
func BlockEtcd(fsys vfs.FS, dir string) error {
	const notice = "This data directory belongs to Balsa. This file keeps etcd from starting an empty cluster here.\n" +
		"To return to etcd, see docs/operate/migrate-from-etcd.md.\n"
	if blocksEtcd(fsys, dir) {
		return nil
	}
	return errors.Join(fsys.MkdirAll(path.Join(dir, EtcdDir)),
		WriteFile(fsys, path.Join(dir, placeholderName), strings.NewReader(notice)))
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
	if body, err := originFile.Read(fsys, s.Dir); err == nil {
		s.Origin = EtcdOrigin{binary.LittleEndian.Uint64(body), binary.LittleEndian.Uint64(body[8:])}
	}
	s.BlocksEtcd = blocksEtcd(fsys, s.Dir)
}
