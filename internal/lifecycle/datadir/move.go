package datadir

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// These operations are durable when they return, and can be repeated after a crash.

// List returns the names in a directory, which need not exist.
func List(fsys vfs.FS, dir string) ([]string, error) {
	names, err := fsys.List(dir)
	return names, ioError(err)
}

func exists(fsys vfs.FS, name string) (bool, error) {
	names, err := List(fsys, fspath.Dir(name))
	return slices.Contains(names, fspath.Base(name)), err
}

func isDir(fsys vfs.FS, name string) bool {
	_, err := fsys.List(name)
	return err == nil
}

// isFile is the opposite of isDir, but fails if it cannot tell. A name that is missing counts as a file.
func isFile(fsys vfs.FS, name string) (bool, error) {
	_, err := fsys.List(name)
	if err == nil || errors.Is(err, oserr.NotDir) || errors.Is(err, fs.ErrNotExist) {
		return err != nil, nil
	}
	file, errOpen := fsys.Open(name) // a vfs.FS may have its own error for the listing of a file
	if errOpen != nil {
		return false, err
	}
	return true, file.Close()
}

// Rename renames a file or a directory atomically.
func Rename(fsys vfs.FS, from, to string) error {
	if err := fsys.Rename(from, to); err != nil {
		return err
	}
	return syncParents(fsys, from, to)
}

func syncParents(fsys vfs.FS, from, to string) error {
	if err := fsys.SyncDir(fspath.Dir(to)); err != nil || fspath.Dir(from) == fspath.Dir(to) {
		return err
	}
	return fsys.SyncDir(fspath.Dir(from))
}

// Move is Rename, but not atomic: it merges a directory into one that exists, and copies a file to another disk. Any
// directory may be a mount point or a link, and a vfs.FS need not rename directories.
func Move(fsys vfs.FS, from, to string) error {
	if fsys.Rename(from, to) == nil {
		return syncParents(fsys, from, to)
	}
	names, notDir := fsys.List(from)
	if notDir != nil {
		if err := Copy(fsys, from, to); err != nil {
			return err
		}
		return errors.Join(fsys.Remove(from), fsys.SyncDir(fspath.Dir(from)))
	}
	if err := moveAll(fsys, from, to, names); err != nil {
		return err
	}
	fsys.Remove(from) // a mount point stays
	return fsys.SyncDir(fspath.Dir(from))
}

func moveAll(fsys vfs.FS, from, to string, names []string) error {
	err := fsys.MkdirAll(to)
	for _, name := range names {
		if err == nil && name != LostAndFound {
			err = Move(fsys, fspath.Join(from, name), fspath.Join(to, name))
		}
	}
	return err
}

// MoveFiles moves the entries of a directory that match a pattern.
func MoveFiles(fsys vfs.FS, from, to, pattern string) error {
	names, err := List(fsys, from)
	if err != nil {
		return err
	}
	return moveAll(fsys, from, to, slices.DeleteFunc(names, func(name string) bool {
		matches, _ := path.Match(pattern, name)
		return !matches
	}))
}

// Copy creates or replaces a file atomically.
func Copy(fsys vfs.FS, from, to string) error {
	source, err := fsys.Open(from)
	if err != nil {
		return err
	}
	return errors.Join(WriteFile(fsys, to, io.NewSectionReader(source, 0, math.MaxInt64)), source.Close())
}

// SetMarker creates or removes an empty file.
func SetMarker(fsys vfs.FS, name string, present bool) (err error) {
	if present {
		err = createEmpty(fsys, name)
	} else {
		err = fsys.Remove(name)
	}
	if err != nil && !errors.Is(err, fs.ErrExist) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsys.SyncDir(fspath.Dir(name))
}

func createEmpty(fsys vfs.FS, name string) error {
	file, err := fsys.Create(name)
	if err != nil {
		return err
	}
	return file.Close()
}

// removeFile is RemoveAll for a name that must not be a directory with files.
func removeFile(fsys vfs.FS, name string) error {
	if err := fsys.Remove(name); err != nil {
		return ioError(err)
	}
	return fsys.SyncDir(fspath.Dir(name))
}

func removeEach(fsys vfs.FS, dir string, names []string) error {
	for _, name := range names {
		if err := RemoveAll(fsys, fspath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// RemoveAll deletes the files at and below name, if there are any.
func RemoveAll(fsys vfs.FS, name string) error {
	err := fsys.Remove(name) // first, because List would follow a symbolic link
	if err == nil {
		return fsys.SyncDir(fspath.Dir(name))
	}
	inside, notDir := fsys.List(name)
	if notDir != nil {
		return ioError(err)
	}
	for _, entry := range inside {
		if err := RemoveAll(fsys, fspath.Join(name, entry)); err != nil {
			return err
		}
	}
	fsys.Remove(name) // a vfs.FS need not remove directories
	return fsys.SyncDir(fspath.Dir(name))
}
