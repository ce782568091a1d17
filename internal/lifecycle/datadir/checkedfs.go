package datadir

import (
	"errors"
	"io"
	"io/fs"

	"github.com/balsa-raft/balsa/vfs"
)

// checkedFS remembers the first read that has failed. Predicates such as IsPresent take a failure for an absence, so a
// function that combines them must not act on its result if err is set. It is not safe for concurrent use.
type checkedFS struct {
	vfs.FS
	err error
}

// note ignores the errors that are answers: the file is missing, or is not Balsa's.
func (c *checkedFS) note(err error) error {
	if c.err == nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, io.EOF) && !isOthersFile(err) {
		c.err = err
	}
	return err
}

func (c *checkedFS) List(dir string) ([]string, error) {
	names, err := c.FS.List(dir)
	return names, c.note(err)
}

func (c *checkedFS) Open(name string) (vfs.File, error) {
	file, err := c.FS.Open(name)
	if err != nil {
		return nil, c.note(err)
	}
	return checkedFile{file, c}, nil
}

type checkedFile struct {
	vfs.File
	fs *checkedFS
}

func (f checkedFile) Size() (int64, error) {
	size, err := f.File.Size()
	return size, f.fs.note(err)
}

func (f checkedFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(b, offset)
	return n, f.fs.note(err)
}

// inspectChecked fails an inspection in which a read has failed, unless its kind already says so. Otherwise a member
// could look Empty, or Usable without the marker that keeps it from starting.
func inspectChecked(fsys vfs.FS, dir string, inspect func(vfs.FS, string) (State, error)) (State, error) {
	checked := &checkedFS{FS: fsys}
	s, err := inspect(checked, dir)
	//mutant:true 2 inspection-ignores-a-failed-read
	if err != nil || s.Kind == Unreadable || s.Kind == StrayEtcd {
		return s, err
	}
	return s, checked.err
}
