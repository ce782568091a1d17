package osfile

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
)

// Rename is os.Rename as on Unix: it replaces a file atomically, and never replaces a directory.
func Rename(from, to string) error {
	if err := checkReplaceable(from, to); err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return retryWhile(mayBeInUse, func() error {
		err := os.Rename(from, to)
		if errors.Is(err, syscall.ERROR_ACCESS_DENIED) && replaceOpenFile(from, to) {
			return nil
		}
		return err
	})
}

// checkReplaceable rejects what Unix rejects. Windows would replace a file with a directory. It would deny access for a
// directory that is in the way, and Rename would then wait in vain.
func checkReplaceable(from, to string) error {
	source, errSource := os.Lstat(from)
	target, errTarget := os.Lstat(to)
	switch {
	case errSource != nil || errTarget != nil:
		return nil
	case target.IsDir():
		return syscall.EEXIST
	case source.IsDir():
		return oserr.NotDir
	}
	return nil
}

// replaceOpenFile renames through an os.Root, which asks for POSIX semantics, and reports whether that worked.
func replaceOpenFile(from, to string) bool {
	dir := filepath.Dir(from)
	if dir != filepath.Dir(to) {
		return false
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return false
	}
	defer root.Close()
	return root.Rename(filepath.Base(from), filepath.Base(to)) == nil
}
