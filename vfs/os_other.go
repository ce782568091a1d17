//go:build !linux

package vfs

import (
	"errors"
	"os"
)

// osFile syncs with os.File.Sync, which is F_FULLFSYNC on macOS.
type osFile struct{ *os.File }

// Allocate is unsupported: preallocation is missing on some of these systems, and differs among the others.
func (f *osFile) Allocate(int64) error { return errors.ErrUnsupported }

func newOSFile(f *os.File) (File, error) { return &osFile{f}, nil }
