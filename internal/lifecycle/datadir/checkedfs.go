package datadir

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"sync"

	"github.com/balsa-raft/balsa/vfs"
)

// checkedFS remembers the first read that has failed. Predicates such as IsPresent take a failure for an absence, so a
// function that combines them must not act on its result if err is set. From then on, it changes no file.
type checkedFS struct {
	vfs.FS

	mu     sync.Mutex
	err    error
	denied error // the first for lack of permission, which is no failure where the file may be an operator's
}

// Checked returns the result of look, and the first of its reads that has failed or was denied. With an error, a
// negative result does not mean that nothing is there.
func Checked(fsys vfs.FS, look func(vfs.FS) bool) (bool, error) {
	checked := &checkedFS{FS: fsys}
	found := look(checked)
	return found, cmp.Or(checked.err, checked.denied)
}

// FailStop calls do, and fails if one of its reads has failed. No later step of do changes a file, so it may decide by
// predicates such as IsPresent.
func FailStop(fsys vfs.FS, do func(vfs.FS) error) error {
	checked := &checkedFS{FS: fsys}
	err := do(checked)
	return cmp.Or(err, checked.err)
}

// change calls do, unless a read has failed.
func (c *checkedFS) change(do func() error) error {
	c.mu.Lock()
	err := c.err
	c.mu.Unlock()
	//mutant:false files-change-after-a-failed-read
	if err != nil {
		return err
	}
	return do()
}

func (c *checkedFS) Create(name string) (file vfs.File, err error) {
	err = c.change(func() error {
		file, err = c.FS.Create(name)
		return err
	})
	return file, err
}

func (c *checkedFS) Remove(name string) error {
	return c.change(func() error { return c.FS.Remove(name) })
}

func (c *checkedFS) Rename(from, to string) error {
	return c.change(func() error { return c.FS.Rename(from, to) })
}

func (c *checkedFS) MkdirAll(dir string) error {
	return c.change(func() error { return c.FS.MkdirAll(dir) })
}

// note ignores the errors that are no failures of the disk: the file is missing, or is not Balsa's.
func (c *checkedFS) note(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, io.EOF) && !isOthersFile(err) {
		c.err = err
	}
	if c.denied == nil && errors.Is(err, fs.ErrPermission) {
		c.denied = err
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
