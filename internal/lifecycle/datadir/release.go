package datadir

import (
	"bytes"

	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/vfs"
)

// releaseFile has the epoch of a start, u64, and the release that has made it, as text. Every start changes the epoch,
// so the file is void after a rollback to a release that does not know it.
var releaseFile = File{Name: releaseName, Noun: "a release", Magic: "BALSARL1", BodyBytes: 64, Varies: true}

func releaseBody(fsys vfs.FS, dir string) ([]byte, error) {
	epoch, err := epochFile.Read(fsys, dir)
	return append(bytes.Clone(epoch), buildinfo.Release()...), err
}

// RecordRelease records that this release has started the member in dir. It follows NextEpoch.
func RecordRelease(fsys vfs.FS, dir string) error {
	body, err := releaseBody(fsys, dir)
	if err != nil {
		return err
	}
	return releaseFile.Write(fsys, dir, body)
}

// RanThisRelease reports whether this release has made the last start in dir. It is false after any error.
func RanThisRelease(fsys vfs.FS, dir string) bool {
	recorded, err := releaseFile.Read(fsys, dir)
	if err != nil {
		return false
	}
	want, err := releaseBody(fsys, dir)
	return err == nil && bytes.Equal(recorded, want)
}
