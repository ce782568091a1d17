package datadir

import (
	"bytes"
	"encoding/binary"

	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/vfs"
)

// LastStart is what the last process in a directory has recorded about itself. A field is zero if its file is missing
// or corrupt, or is of an earlier start: a release that does not know a file leaves it, but changes the epoch.
type LastStart struct {
	Release    string // "" for 0.7.0 and earlier
	Served     Served
	Provenance Provenance
}

// IsThisRelease reports whether this release has made the start.
func (l LastStart) IsThisRelease() bool { return l.Release == buildinfo.Release() }

// Served is the newest state that a server had shown to its clients when it stopped. Revision is zero if that is not
// known, as after a crash.
type Served struct {
	Revision     int64
	AuthRevision uint64
}

// Each of these files starts with the epoch of the process that has written it, u64.
var (
	// releaseFile then has the release, as text.
	releaseFile = File{Name: releaseName, Noun: "a release", Magic: "BALSARL1", BodyBytes: 64, Varies: true}
	// servedFile then has the fields of Served, u64 each.
	servedFile = File{Name: ServedName, Noun: "a record of served state", Magic: "BALSASV1", BodyBytes: 24}
)

// RecordRelease records that this release has started the member in dir. It follows NextEpoch.
func RecordRelease(fsys vfs.FS, dir string) error {
	return releaseFile.writeInEpoch(fsys, dir, []byte(buildinfo.Release()))
}

// Write records s. The caller holds the directory's lock, and serves no more clients.
func (s Served) Write(fsys vfs.FS, dir string) error {
	le := binary.LittleEndian
	return servedFile.writeInEpoch(fsys, dir, le.AppendUint64(le.AppendUint64(nil, uint64(s.Revision)), s.AuthRevision))
}

func readLastStart(fsys vfs.FS, dir string) LastStart {
	last := LastStart{Release: lastRelease(fsys, dir)}
	if body := servedFile.readInEpoch(fsys, dir); body != nil {
		le := binary.LittleEndian
		last.Served = Served{Revision: int64(le.Uint64(body)), AuthRevision: le.Uint64(body[8:])}
	}
	last.Provenance = ProvenanceOf(fsys, dir)
	return last
}

func lastRelease(fsys vfs.FS, dir string) string { return string(releaseFile.readInEpoch(fsys, dir)) }

// writeInEpoch is Write for a body that counts only until the next start.
func (f *File) writeInEpoch(fsys vfs.FS, dir string, body []byte) error {
	epoch, err := epochFile.Read(fsys, dir)
	if err != nil {
		return err
	}
	return f.Write(fsys, dir, append(bytes.Clone(epoch), body...))
}

// readInEpoch returns what writeInEpoch has written since the last start. Otherwise, or after an error, it returns nil.
func (f *File) readInEpoch(fsys vfs.FS, dir string) []byte {
	stored, err := f.Read(fsys, dir)
	if err != nil {
		return nil
	}
	epoch, err := epochFile.Read(fsys, dir)
	body, isCurrent := bytes.CutPrefix(stored, epoch)
	//mutant:false 2 served-state-outlives-a-start
	if err != nil || !isCurrent {
		return nil
	}
	return body
}
