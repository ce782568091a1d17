// Package readfaults fails each read of a file system in turn, for tests of code that decides by what it reads.
package readfaults

import (
	"fmt"
	"io/fs"
	"iter"
	"sync"
	"syscall"

	"github.com/balsa-raft/balsa/vfs"
)

// Each yields a file system on which the first listing, open, stat or read fails, then one for the second, and so on.
// Each call fails in two ways: once, and with all later reads of its path. The last file system has no failure.
func Each(base vfs.FS) iter.Seq[*FS] {
	return func(yield func(*FS) bool) {
		for at := 1; ; at++ {
			for _, isLasting := range []bool{false, true} {
				f := &FS{FS: base, at: at, isLasting: isLasting}
				if !yield(f) || !f.HasFailed() {
					return
				}
			}
		}
	}
}

// FS has at most one faulty path.
type FS struct {
	vfs.FS
	at        int
	isLasting bool

	mu     sync.Mutex
	calls  int
	failed *fs.PathError
}

// HasFailed reports whether a call has failed.
func (f *FS) HasFailed() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failed != nil
}

// String describes the failure.
func (f *FS) String() string {
	if !f.HasFailed() {
		return "no failure"
	}
	return fmt.Sprintf("call %d fails (%v; lasting: %t)", f.at, f.failed, f.isLasting)
}

func (f *FS) fail(operation, name string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	err := &fs.PathError{Op: operation, Path: name, Err: syscall.EIO}
	f.calls++
	switch {
	case f.calls == f.at:
		f.failed = err
		return err
	case f.isLasting && f.failed != nil && f.failed.Path == name:
		return err
	}
	return nil
}

// List implements vfs.FS.
func (f *FS) List(dir string) ([]string, error) {
	if err := f.fail("list", dir); err != nil {
		return nil, err
	}
	return f.FS.List(dir)
}

// Open implements vfs.FS.
func (f *FS) Open(name string) (vfs.File, error) {
	if err := f.fail("open", name); err != nil {
		return nil, err
	}
	opened, err := f.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return file{opened, f, name}, nil
}

type file struct {
	vfs.File
	fs   *FS
	name string
}

func (f file) Size() (int64, error) {
	if err := f.fs.fail("stat", f.name); err != nil {
		return 0, err
	}
	return f.File.Size()
}

func (f file) ReadAt(b []byte, offset int64) (int, error) {
	if err := f.fs.fail("read", f.name); err != nil {
		return 0, err
	}
	return f.File.ReadAt(b, offset)
}
