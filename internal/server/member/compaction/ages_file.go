package compaction

import (
	"bytes"
	"encoding/binary"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// RevisionAge says that a revision is at least Age old.
type RevisionAge struct {
	Revision int64
	Age      time.Duration
}

const revisionAgeBytes = 16

// revisionAgesMax is how many ages are stored. The oldest ones beyond it are dropped, which delays a compaction.
const revisionAgesMax = 4096

// The body of datadir.RevisionAgesFile is its owner's cluster ID, member ID and incarnation, and then a revision and an
// age for each, oldest first. All are u64.

func encodeOwner(id datadir.Identity) []byte {
	b, _ := binary.Append(nil, binary.LittleEndian, []uint64{id.ClusterID, uint64(id.Member), id.Incarnation})
	return b
}

// WriteRevisionAges durably replaces the ages in dir. They are in the order of their revisions.
func WriteRevisionAges(fsys vfs.FS, dir string, owner datadir.Identity, ages []RevisionAge) error {
	return datadir.RevisionAgesFile.Write(fsys, dir, appendRevisionAges(encodeOwner(owner), ages))
}

func appendRevisionAges(b []byte, ages []RevisionAge) []byte {
	b, _ = binary.Append(b, binary.LittleEndian, ages[max(0, len(ages)-revisionAgesMax):]) // the type has a fixed size
	return b
}

// ReadRevisionAges returns the ages in dir, or none if another member or cluster has written them: its revisions may be
// other writes. The error wraps fs.ErrNotExist if there is no file.
func ReadRevisionAges(fsys vfs.FS, dir string, owner datadir.Identity) ([]RevisionAge, error) {
	body, err := datadir.RevisionAgesFile.Read(fsys, dir)
	rest, isOwn := bytes.CutPrefix(body, encodeOwner(owner))
	if !isOwn {
		return nil, err
	}
	return decodeRevisionAges(rest), nil
}

// decodeRevisionAges returns none if they are out of order.
func decodeRevisionAges(b []byte) []RevisionAge {
	ages := make([]RevisionAge, len(b)/revisionAgeBytes)
	if n, err := binary.Decode(b, binary.LittleEndian, ages); err != nil || n != len(b) {
		return nil
	}
	for i, a := range ages {
		if a.Age < 0 || i > 0 && (a.Age > ages[i-1].Age || a.Revision <= ages[i-1].Revision) {
			return nil
		}
	}
	return ages
}
