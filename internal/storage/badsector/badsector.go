// Package badsector distinguishes a bad sector from a read that has failed once.
//
// A bad sector needs the same repair as a wrong checksum: otherwise every start would fail on it. But that repair
// discards log entries and snapshots, which a transient error must not cause. An outage of the whole device that
// reports plain EIO, and lasts for both reads, looks like a bad sector.
package badsector

import (
	"errors"
	"fmt"
	"io"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/vfs"
)

// sectorBytes is the unit in which the page cache loses data.
const sectorBytes = 4096

// ErrTransient is an EIO that is known not to recur, so Confirm does not repeat the read. A simulated disk returns it,
// because each further operation would change the course of a seed.
var ErrTransient = fmt.Errorf("%w", syscall.EIO)

// Confirm reports whether a bad sector has caused err, the result of reading b from a file at an offset. That is so if
// the file can be opened again, and the same read fails again. It overwrites b.
func Confirm(fsys vfs.FS, name string, b []byte, offset int64, err error) bool {
	if !isMediumError(err) || errors.Is(err, ErrTransient) {
		return false
	}
	file, err := fsys.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()
	_, err = file.ReadAt(b, offset)
	return isMediumError(err)
}

// isMediumError leaves out the errors of the path to a device. The data is intact once the device is back.
func isMediumError(err error) bool {
	return oserr.IsDataLoss(err) && !oserr.Is(err, syscall.ENOLINK) && !oserr.Is(err, syscall.ENODEV)
}

// Zeroed returns a file system whose files read bad sectors as zeros. Use it only for content that has checksums. It
// calls found, unless that is nil, with the offset of each bad sector.
func Zeroed(fsys vfs.FS, found func(offset int64)) vfs.FS { return zeroedFS{fsys, found} }

type zeroedFS struct {
	vfs.FS
	found func(offset int64)
}

func (z zeroedFS) Open(name string) (vfs.File, error) {
	file, err := z.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return zeroedFile{file, z, name}, nil
}

type zeroedFile struct {
	vfs.File
	fs   zeroedFS
	name string
}

func (f zeroedFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(b, offset)
	if !Confirm(f.fs.FS, f.name, b, offset, err) {
		return n, err
	}
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	end := min(size, offset+int64(len(b)))
	for at := offset; at < end; {
		sector := at / sectorBytes * sectorBytes
		next := min(sector+sectorBytes, end)
		if err := f.readSector(b[at-offset:next-offset], at, sector); err != nil {
			return int(at - offset), err
		}
		at = next
	}
	if n = int(max(end-offset, 0)); n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// readSector fills b, which lies within one sector.
func (f zeroedFile) readSector(b []byte, offset, sector int64) error {
	n, err := f.File.ReadAt(b, offset)
	if n == len(b) {
		return nil
	}
	if !isMediumError(err) {
		return err
	}
	clear(b)
	if f.fs.found != nil {
		f.fs.found(sector)
	}
	return nil
}
