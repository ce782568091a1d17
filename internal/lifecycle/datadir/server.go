package datadir

import (
	"encoding/binary"
	"errors"
	"path"
	"strings"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/wire"
)

// The metadata that only a server's directory has.

var (
	// ownerFile is in StoreDir, and has the identity of the directory that has created the store.
	ownerFile = File{Name: "owner", Noun: "a store owner", Magic: "BALSAOW1", BodyBytes: identityBytes}
	// originFile has an EtcdOrigin: index, term and revision, u64 each.
	originFile = File{Name: "etcd-origin", Noun: "an origin", Magic: "BALSAEO1", BodyBytes: 24}
)

// ClaimStore records the directory's identity in its store, if it has one without a valid record. Otherwise the store
// of another cluster would pass for this member's whenever the log has an entry with its index and term.
func ClaimStore(fsys vfs.FS, dir string) error {
	s, err := Inspect(fsys, dir)
	has, _ := exists(fsys, path.Join(dir, StoreDir))
	if err != nil || !has || s.Err != nil || s.StoreOwner != (Identity{}) {
		return err
	}
	return ownerFile.Write(fsys, path.Join(dir, StoreDir), s.Identity.body())
}

// EtcdOrigin is where etcd's history ends, and that of a migrated cluster starts. etcd cannot have committed an entry
// after Index, elected a leader after Term, or passed Revision. All are zero if they were not recorded.
type EtcdOrigin struct{ Index, Term, Revision uint64 }

// A response has room for two numbers, so an EtcdOrigin takes two queries.
const termQuery, revisionQuery = "+origin", "+origin.revision"

// AskOrigin queries a peer for its origin. migrated is false unless its directory blocks etcd, and for 0.3.0.
func AskOrigin(ask func(query string) (wire.Answer, error)) (o EtcdOrigin, migrated bool, _ error) {
	a, err := ask(termQuery)
	if err != nil || a.Member == 0 {
		return o, false, err
	}
	b, err := ask(revisionQuery)
	if err != nil {
		return o, false, err
	}
	return EtcdOrigin{uint64(a.At), a.Incarnation, b.Incarnation}, true, nil
}

// AnswerOrigin responds to a query of AskOrigin. ok is false for any other.
func AnswerOrigin(fsys vfs.FS, dir, query string) (a wire.Answer, ok bool) {
	if query != termQuery && query != revisionQuery {
		return a, false
	}
	if s, _ := Inspect(fsys, dir); s.BlocksEtcd {
		a = wire.Answer{Member: s.Member, At: raft.Index(s.Origin.Index), Incarnation: s.Origin.Term}
		if query == revisionQuery {
			a.Incarnation = s.Origin.Revision
		}
	}
	return a, true
}

// Write records the origin in dir, unless it is unknown.
func (o EtcdOrigin) Write(fsys vfs.FS, dir string) error {
	if o.Index == 0 {
		return nil
	}
	body, _ := binary.Append(nil, binary.LittleEndian, o) // it has a fixed size
	return originFile.Write(fsys, dir, body)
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
		binary.Decode(body, binary.LittleEndian, &s.Origin) // Read has checked the size
	}
	s.BlocksEtcd = blocksEtcd(fsys, s.Dir)
	_, err := fsys.List(path.Join(s.Dir, placeholderName))
	s.HasEtcdDir = err == nil
}
