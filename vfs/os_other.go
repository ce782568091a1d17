//go:build !linux

package vfs

import (
	"io"
	"os"

	"github.com/balsa-raft/balsa/internal/base/osfile"
)

// osFile syncs with os.File.Sync, which flushes the disk's cache too: F_FULLFSYNC on macOS, and FlushFileBuffers on
// Windows.
type osFile struct{ *os.File }

func newOSFile(f *os.File) (File, error) { return &osFile{f}, nil }

func (f *osFile) Truncate(size int64) error { return osfile.Truncate(f.File, size) }

func (f *osFile) Allocate(size int64) error {
	current, err := f.Seek(0, io.SeekEnd) // on Windows, Stat does not report that a file is closed
	if err != nil || size <= current {
		return err
	}
	if err := reserve(f.File, size-current); err != nil {
		return err
	}
	return f.Truncate(size)
}
