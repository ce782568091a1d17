//go:build !windows

package osfile

import (
	"os"
	"syscall"
)

const errNotImplemented = syscall.ENOSYS

func openFile(name string, creation int) (*os.File, error) {
	return os.OpenFile(name, os.O_RDWR|creation, filePerm)
}

func openDirForSync(dir string) (*os.File, error) { return os.Open(dir) }

// ReadDir is os.ReadDir. It fails with oserr.NotDir for a file.
func ReadDir(dir string) ([]os.DirEntry, error) { return os.ReadDir(dir) }

// Rename is os.Rename: it replaces a file atomically, and never replaces a directory.
func Rename(from, to string) error { return os.Rename(from, to) }

// Remove is os.Remove. The name is free at once, also if the file is open.
func Remove(name string) error { return os.Remove(name) }

// RemoveAll is os.RemoveAll.
func RemoveAll(name string) error { return os.RemoveAll(name) }

// OpenFile is os.OpenFile, for a file that need not be renamed or removed while it is open.
func OpenFile(name string, flag int) (*os.File, error) { return os.OpenFile(name, flag, filePerm) }

// Truncate is f.Truncate. It also works for a file that was opened with os.O_APPEND.
func Truncate(f *os.File, size int64) error { return f.Truncate(size) }
