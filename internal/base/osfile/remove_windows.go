package osfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
)

// removedPrefix starts the name of a file that is being removed. While any program has a removed file open, Windows may
// keep the file in its directory, and its name cannot be used again.
const removedPrefix = ".balsa-removed-"

// Remove is os.Remove. The name is free at once, also if the file is open.
func Remove(name string) error {
	removeInPlace := func() error { return os.Remove(name) }
	if info, err := os.Lstat(name); err != nil || info.IsDir() {
		return retryWhile(isInUse, removeInPlace)
	}
	removed := filepath.Join(filepath.Dir(name), removedPrefix+randomName())
	err := Rename(name, removed)
	if oserr.IsDiskFull(err) { // the new name may need space
		return retryWhile(isInUse, removeInPlace)
	}
	if err == nil {
		_ = os.Remove(removed) // ReadDir removes what is left
	}
	return err
}

// ReadDir is os.ReadDir, without the files that have been removed. It fails with oserr.NotDir for a file.
func ReadDir(dir string) (entries []os.DirEntry, err error) {
	err = retryWhile(isInUse, func() error {
		entries, err = os.ReadDir(dir)
		return err
	})
	if err != nil && leadsToFile(dir) {
		return nil, &fs.PathError{Op: "open", Path: dir, Err: oserr.NotDir}
	}
	isRemoved := func(entry os.DirEntry) bool { return strings.HasPrefix(entry.Name(), removedPrefix) }
	for _, entry := range entries {
		if isRemoved(entry) {
			_ = os.Remove(filepath.Join(dir, entry.Name())) // a crash may have left it
		}
	}
	return slices.DeleteFunc(entries, isRemoved), err
}

// RemoveAll is os.RemoveAll. It follows no link or junction.
func RemoveAll(name string) error {
	info, err := os.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return Remove(name)
	}
	if filepath.Base(name) == "." { // as package os does
		return &fs.PathError{Op: "RemoveAll", Path: name, Err: syscall.EINVAL}
	}
	isNotEmpty := func(err error) bool { return errors.Is(err, syscall.ERROR_DIR_NOT_EMPTY) }
	return retryWhile(isNotEmpty, func() error { return removeDir(name) }) // a removed file may still be open
}

func removeDir(dir string) error {
	entries, err := ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := RemoveAll(filepath.Join(dir, entry.Name())); err != nil {
			return err
		}
	}
	return Remove(dir)
}
