package datadir

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// A copy of a data directory lacks what the member has written since, and nothing in its log shows that. So a server
// records what no program can copy, and what chown, chmod and touch do not change: inode numbers, and the birth times
// of files. A snapshot of the whole volume keeps them, and so counts as the original.
//
// Either verdict needs a proof, because it permits something: the original keeps its leases in a recovery, and a copy
// may start a new history.

var (
	// originalFile has the fields of fingerprint, u64 each.
	originalFile = File{Name: originalName, Noun: "a record of the original", Magic: "BALSAOG3", BodyBytes: 56}
	// originalFileV2 is written by 0.8.1, and has the first five of them. originalFileV1, of 0.8.0, has two.
	originalFileV2 = File{Name: originalName, Noun: originalFile.Noun, Magic: "BALSAOG2", BodyBytes: 40}
	originalFileV1 = File{Name: originalName, Noun: originalFile.Noun, Magic: "BALSAOG1", BodyBytes: 16}
)

// fingerprint distinguishes a directory from its copies. Times are in nanoseconds, and a zero is unknown.
type fingerprint struct {
	// Of the epoch file, which each start replaces.
	inode         uint64
	changed, born int64

	dirInode uint64 // a copy that is made of hard links differs only in this
	// recordInode is that of originalFile, which each stop replaces too. A copy of the running member that is later
	// written over its files differs only in this.
	recordInode uint64

	// record is of originalFile too. Only it proves a copy, because it is written atomically with the file that it
	// describes. The other fields also differ after a start that has failed, or a move of the files.
	record osfile.FileID
}

// Provenance says whether a directory is the one in which its member has last run.
type Provenance int

// The values of Provenance.
const (
	MayBeCopy  Provenance = iota // the record is missing, or proves neither
	IsOriginal                   // or a snapshot of its volume
	IsCopy
)

// MarkOriginal is called after a start has written the epoch, if the directory was the original or has caught up with a
// leader, and again when the original stops. It erases the evidence of a copy. It does nothing if the file system has
// no change times.
func MarkOriginal(fsys vfs.FS, dir string) error {
	f, ok := fingerprintOf(dir)
	if !ok || !IsPresent(fsys, EpochPath(dir)) {
		return nil
	}
	return writeFile(fsys, fspath.Join(dir, originalName), func(temp string) io.Reader {
		f.recordInode, _, _ = osfile.Inode(temp)
		f.record = osfile.IDOf(temp)
		return bytes.NewReader(originalFile.Encode(f.body()))
	})
}

// ProvenanceOf compares a directory with what MarkOriginal has recorded. It is for a running member: a start has
// State.LastStart.
func ProvenanceOf(fsys vfs.FS, dir string) Provenance {
	found, ok := fingerprintOf(dir)
	if !ok {
		return MayBeCopy
	}
	for _, file := range []*File{&originalFile, &originalFileV2, &originalFileV1} {
		if body, err := file.Read(fsys, dir); err == nil {
			return found.compare(parseFingerprint(body))
		}
	}
	return MayBeCopy
}

// ForgetProvenance makes the directory count as MayBeCopy. It needs no disk space.
func ForgetProvenance(fsys vfs.FS, dir string) error { return originalFile.Remove(fsys, dir) }

func (f fingerprint) compare(recorded fingerprint) Provenance {
	differs := func(found, recorded uint64) bool { return found != 0 && recorded != 0 && found != recorded }
	switch {
	//mutant:false copy-is-not-noticed
	case f.record.Differs(recorded.record):
		return IsCopy
	//mutant:false copy-counts-as-the-original
	case f.inode != recorded.inode || differs(f.dirInode, recorded.dirInode) ||
		differs(f.recordInode, recorded.recordInode):
		return MayBeCopy
	case f.changed == recorded.changed:
		return IsOriginal
	case f.born == 0: // a chown looks like a copy that has got the inode numbers of the deleted original
		return MayBeCopy
	// A file that was born before the record was made is the recorded one: two files cannot share an inode.
	case f.born == recorded.born, recorded.born == 0 && f.born <= recorded.changed:
		return IsOriginal
	}
	return MayBeCopy
}

func fingerprintOf(dir string) (f fingerprint, ok bool) {
	f.inode, f.changed, ok = osfile.Inode(EpochPath(dir))
	f.born = osfile.BirthTime(EpochPath(dir))
	f.dirInode, _, _ = osfile.Inode(dir)
	f.recordInode, _, _ = osfile.Inode(fspath.Join(dir, originalName))
	f.record = osfile.IDOf(fspath.Join(dir, originalName))
	return f, ok
}

func (f fingerprint) body() (b []byte) {
	for _, field := range []uint64{
		f.inode, uint64(f.changed), uint64(f.born), f.dirInode, f.recordInode, f.record.Inode, uint64(f.record.Born),
	} {
		b = binary.LittleEndian.AppendUint64(b, field)
	}
	return b
}

// parseFingerprint leaves the fields zero that the body lacks.
func parseFingerprint(body []byte) fingerprint {
	padded := make([]byte, originalFile.BodyBytes)
	copy(padded, body)
	field := func(i int) uint64 { return binary.LittleEndian.Uint64(padded[8*i:]) }
	record := osfile.FileID{Inode: field(5), Born: int64(field(6))}
	return fingerprint{field(0), int64(field(1)), int64(field(2)), field(3), field(4), record}
}
