package memberdir

import (
	"crypto/sha256"
	"errors"
	"io"
	"math"
	"path"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// completeWALCopy reports whether --wal-dir has an exact copy of each segment of the member directory dir.
//
// It first completes a copy that an operator has started. etcd's recipe, "mv member/wal/*.wal NEW/", moves only the
// placeholder, and its next step would delete the log. The originals stay until all copies are durable.
func (d Dirs) completeWALCopy(dir string) (isComplete bool, _ error) {
	own := fspath.Join(dir, datadir.WALDir)
	originals, err := d.segments(own)
	copies, errCopies := d.segments(d.WAL)
	if err := errors.Join(err, errCopies); err != nil {
		return false, err
	}
	var missing []string
	for _, name := range originals {
		if !slices.Contains(copies, name) {
			missing = append(missing, name)
			continue
		}
		if isEqual, err := d.areEqual(fspath.Join(own, name), fspath.Join(d.WAL, name)); !isEqual {
			return false, err
		}
	}
	if len(missing) == 0 {
		return true, nil
	}
	hasOtherSegments := len(copies)+len(missing) > len(originals)
	if hasOtherSegments || !d.hasPlaceholder(d.WAL) {
		return false, nil
	}
	if err := errors.Join(d.checkWALFree(dir, own), d.checkWALFree(dir, d.WAL)); err != nil {
		return false, err
	}
	for _, name := range missing {
		if err := datadir.Copy(d.FS, fspath.Join(own, name), fspath.Join(d.WAL, name)); err != nil {
			return false, err
		}
	}
	return true, nil
}

// hasMovedPlaceholder reports whether an operator has meant to move the WAL in own to --wal-dir.
func (d Dirs) hasMovedPlaceholder(own string) bool {
	return d.hasPlaceholder(d.WAL) && !d.hasPlaceholder(own)
}

func (d Dirs) hasPlaceholder(wal string) bool {
	return datadir.IsPresent(d.FS, fspath.Join(wal, datadir.WALPlaceholderName))
}

// segments lists a WAL, without its temporary files.
func (d Dirs) segments(wal string) ([]string, error) {
	names, err := datadir.List(d.FS, wal)
	return slices.DeleteFunc(names, func(name string) bool {
		return datadir.IsForeign(datadir.WALDir, name) || path.Ext(name) != ""
	}), err
}

func (d Dirs) areEqual(a, b string) (bool, error) {
	sumA, errA := d.checksum(a)
	sumB, errB := d.checksum(b)
	err := errors.Join(errA, errB)
	return err == nil && sumA == sumB, err
}

func (d Dirs) checksum(name string) (string, error) {
	file, err := d.FS.Open(name)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, io.NewSectionReader(file, 0, math.MaxInt64))
	return string(sum.Sum(nil)), err
}
