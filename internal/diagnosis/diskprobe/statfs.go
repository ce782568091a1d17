//go:build darwin || linux

package diskprobe

import (
	"errors"
	"syscall"
)

// Measure returns the space available to this process on the file system of a directory.
func Measure(dir string) (Space, error) {
	var at syscall.Statfs_t
	if err := syscall.Statfs(dir, &at); err != nil {
		return Space{}, err
	}
	if at.Blocks == 0 { // ramfs has no size, and would seem full
		return Space{}, errors.ErrUnsupported
	}
	return spaceOf(&at), nil
}

func spaceOf(at *syscall.Statfs_t) Space {
	size := blockBytes(at)
	s := Space{Free: int64(at.Bavail) * size, Total: int64(at.Blocks) * size}
	// File systems without a limit report a total of 0 or -1, or more free inodes than the total.
	if int64(at.Files) > 0 && at.Ffree <= at.Files {
		s.FreeInodes, s.TotalInodes = int64(at.Ffree), int64(at.Files)
	}
	return s
}
