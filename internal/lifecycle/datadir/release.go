package datadir

import (
	"bytes"

	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/vfs"
)

// releaseFile has the epoch of a start, u64, and the release that has made it, as text. Every start changes the epoch,
// so the file is void after a rollback to a release that does not know it.
var releaseFile = File{Name: releaseName, Noun: "a release", Magic: "BALSARL1", BodyBytes: 64, Varies: true}

// RecordRelease records that this release has started the member in dir. It follows NextEpoch.
func RecordRelease(fsys vfs.FS, dir string) error {
	epoch, err := epochFile.Read(fsys, dir)
	if err != nil {
		return err
	}
	return releaseFile.Write(fsys, dir, append(bytes.Clone(epoch), buildinfo.Release()...))
}

// LastRelease returns the release that has made the last start in dir. It is "" for 0.7.0 and earlier, and after any
// error.
func LastRelease(fsys vfs.FS, dir string) string {
	epoch, errEpoch := epochFile.Read(fsys, dir)
	recorded, err := releaseFile.Read(fsys, dir)
	release, isOfLastStart := bytes.CutPrefix(recorded, epoch)
	if errEpoch != nil || err != nil || !isOfLastStart {
		return ""
	}
	return string(release)
}

// RanThisRelease reports whether this release has made the last start in dir. It is false after any error.
func RanThisRelease(fsys vfs.FS, dir string) bool {
	return LastRelease(fsys, dir) == buildinfo.Release()
}
