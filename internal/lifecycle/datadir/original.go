package datadir

import (
	"bytes"
	"encoding/binary"

	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/vfs"
)

// A copy of a data directory lacks what the member has written since, and nothing in its log shows that. So a server
// records the inode number and the change time of the epoch file, which no program can copy. A snapshot of the whole
// volume keeps both, and so counts as the original.

// originalFile has the inode number and the change time in nanoseconds, u64 each.
var originalFile = File{Name: originalName, Noun: "a record of the original", Magic: "BALSAOG1", BodyBytes: 16}

// Provenance says whether a directory is the one in which its member has last run.
type Provenance int

// The values of Provenance.
const (
	MayBeCopy  Provenance = iota // there is no record, or it cannot be checked
	IsOriginal                   // or a snapshot of its volume
	IsCopy                       // or the owner or the mode of its files has changed
)

// MarkOriginal is called after a start has written the epoch, if the directory was the original or has caught up with a
// leader. It does nothing if the file system has no change times.
func MarkOriginal(fsys vfs.FS, dir string) error {
	body := describeEpochFile(dir)
	if body == nil || !IsPresent(fsys, EpochPath(dir)) {
		return nil
	}
	return originalFile.Write(fsys, dir, body)
}

// ProvenanceOf compares a directory with what MarkOriginal has recorded.
func ProvenanceOf(fsys vfs.FS, dir string) Provenance {
	found := describeEpochFile(dir)
	if found == nil {
		return MayBeCopy
	}
	switch recorded, err := originalFile.Read(fsys, dir); {
	case err != nil:
		return MayBeCopy
	//mutant:true copy-counts-as-the-original
	case bytes.Equal(recorded, found):
		return IsOriginal
	}
	return IsCopy
}

func describeEpochFile(dir string) []byte {
	inode, changed, ok := osfile.Inode(EpochPath(dir))
	if !ok {
		return nil
	}
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, inode), uint64(changed))
}
