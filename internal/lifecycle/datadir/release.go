package datadir

import (
	"bytes"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/vfs"
)

// releaseFile has the epoch of a start, u64, and the release that has made it, as text. Every start changes the epoch,
// so the file is void after a rollback to a release that does not know it.
var releaseFile = File{Name: releaseName, Noun: "a release", Magic: "BALSARL1", BodyBytes: 64, Varies: true}

// randomSessionIDs follows the release once all members of the cluster support random session IDs. A rollback must void
// that too: at the next upgrade, the other members are old again.
const randomSessionIDs = " random-session-ids"

// RecordRelease records that this release has started the member in dir. It follows NextEpoch.
func RecordRelease(fsys vfs.FS, dir string) error { return RecordReleaseWith(fsys, dir, false) }

// RecordReleaseWith is RecordRelease, and also sets the result of AllowsRandomSessionIDs.
func RecordReleaseWith(fsys vfs.FS, dir string, allowsRandomSessionIDs bool) error {
	epoch, err := epochFile.Read(fsys, dir)
	if err != nil {
		return err
	}
	body := append(bytes.Clone(epoch), buildinfo.Release()...)
	if allowsRandomSessionIDs {
		body = append(body, randomSessionIDs...)
	}
	return releaseFile.Write(fsys, dir, body)
}

// readLastStart returns what the last start in dir has recorded, or zeros.
func readLastStart(fsys vfs.FS, dir string) (release string, allowsRandomSessionIDs bool) {
	epoch, errEpoch := epochFile.Read(fsys, dir)
	recorded, err := releaseFile.Read(fsys, dir)
	text, isOfLastStart := bytes.CutPrefix(recorded, epoch)
	if errEpoch != nil || err != nil || !isOfLastStart {
		return "", false
	}
	return strings.CutSuffix(string(text), randomSessionIDs)
}

// LastRelease returns the release that has made the last start in dir. It is "" for 0.7.0 and earlier, and after any
// error.
func LastRelease(fsys vfs.FS, dir string) string {
	release, _ := readLastStart(fsys, dir)
	return release
}

// RanThisRelease reports whether this release has made the last start in dir. It is false after any error.
func RanThisRelease(fsys vfs.FS, dir string) bool {
	return LastRelease(fsys, dir) == buildinfo.Release()
}

// AllowsRandomSessionIDs reports whether the last process in dir knew that all members support random session IDs. It
// precedes NextEpoch, and is false after any error.
func AllowsRandomSessionIDs(fsys vfs.FS, dir string) bool {
	_, allows := readLastStart(fsys, dir)
	return allows
}
