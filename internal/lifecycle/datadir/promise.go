package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"time"

	"github.com/balsa-raft/balsa/vfs"
)

// promiseFile has the longest lease promise that the member may have made: nanoseconds u64.
var promiseFile = File{Name: "promise", Noun: "a promise", Magic: "BALSAPR1", BodyBytes: 8}

// LongestPromise returns the longest raft.Config.Promise of this start and all earlier ones, and stores it before it is
// made. A member that restarts with a shorter one is still bound by the old one. The stored value never decreases,
// because the time since the last start is unknown.
func LongestPromise(fsys vfs.FS, dir string, promise time.Duration) (time.Duration, error) {
	longest, err := readPromise(fsys, dir)
	if err != nil {
		return 0, err
	}
	if promise <= longest {
		return longest, nil
	}
	return promise, promiseFile.Write(fsys, dir, binary.LittleEndian.AppendUint64(nil, uint64(promise)))
}

// readPromise returns the longest promise of all starts before this one.
func readPromise(fsys vfs.FS, dir string) (time.Duration, error) {
	body, err := promiseFile.Read(fsys, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	d := binary.LittleEndian.Uint64(body)
	if d > math.MaxInt64 {
		return 0, promiseFile.WrapError(dir, fmt.Errorf("invalid promise of %d ns", d))
	}
	return time.Duration(d), nil
}
