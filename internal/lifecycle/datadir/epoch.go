package datadir

import (
	"encoding/binary"
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// epochFile has the epoch of the last start: u64.
var epochFile = File{Name: "epoch", Noun: "an epoch", Magic: "BALSAEP1", BodyBytes: 8}

// EpochStep exceeds the number of requests that a member makes between two starts. Request numbers start at the epoch.
const EpochStep = 1 << 40

// NextEpoch stores and returns an epoch above the epochs and request numbers of all earlier starts: clock, or more if
// the clock was set back. With a lower one, leaders would drop this member's forwarded proposals as duplicates until
// the clock has caught up.
//
// It also deletes the file list of a restore, which the member's writes are about to outdate.
func NextEpoch(fsys vfs.FS, dir string, clock uint64) (uint64, error) {
	epoch := clock
	body, err := epochFile.Read(fsys, dir)
	switch {
	case err == nil:
		last := binary.LittleEndian.Uint64(body)
		//mutant:skip epoch-reused
		epoch = max(epoch, last+EpochStep)
	case !errors.Is(err, fs.ErrNotExist):
		return 0, err
	}
	if has, err := exists(fsys, fspath.Join(dir, fileListName)); err != nil {
		return 0, err
	} else if has {
		if err := fileListFile.Remove(fsys, dir); err != nil {
			return 0, err
		}
	}
	return epoch, epochFile.Write(fsys, dir, binary.LittleEndian.AppendUint64(nil, epoch))
}

// readEpoch returns the epoch of the last start, or zero if there was none.
func readEpoch(fsys vfs.FS, dir string) (uint64, error) {
	body, err := epochFile.Read(fsys, dir)
	if err != nil {
		return 0, ioError(err)
	}
	return binary.LittleEndian.Uint64(body), nil
}

// EpochPath returns the file that each start in a member directory writes.
func EpochPath(dir string) string { return fspath.Join(dir, epochFile.Name) }

// HasRun reports whether a member has started in dir.
func HasRun(fsys vfs.FS, dir string) bool {
	has, _ := exists(fsys, EpochPath(dir))
	return has
}
