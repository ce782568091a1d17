// Package diskfs adapts a vfs.FS to Pebble's file system interface. With it, the simulator and tests run a store on a
// simulated disk with crashes, torn writes, corruption, ENOSPC and I/O errors.
//
// A vfs.FS has no hard links. Pebble needs them only for checkpoints and ingested files, and falls back to copying. Not
// every vfs.FS can remove directories, so an empty one may remain.
package diskfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	pebble "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// New adapts a vfs.FS to Pebble's file system interface.
func New(files vfs.FS) pebble.FS { return filesystem{files} }

type filesystem struct{ vfs.FS }

// Create replaces an existing file, as Pebble expects.
func (f filesystem) Create(name string, _ pebble.DiskWriteCategory) (pebble.File, error) {
	created, err := f.FS.Create(name)
	if errors.Is(err, fs.ErrExist) {
		if err := f.FS.Remove(name); err != nil {
			return nil, err
		}
		created, err = f.FS.Create(name)
	}
	if err != nil {
		return nil, err
	}
	return &file{File: created, name: name}, nil
}

func (f filesystem) Open(name string, opts ...pebble.OpenOption) (pebble.File, error) {
	opened, err := f.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return &file{File: opened, name: name}, nil
}

func (f filesystem) OpenReadWrite(
	name string, category pebble.DiskWriteCategory, opts ...pebble.OpenOption,
) (pebble.File, error) {
	opened, err := f.Open(name, opts...)
	if errors.Is(err, fs.ErrNotExist) {
		return f.Create(name, category)
	}
	return opened, err
}

func (f filesystem) OpenDir(name string) (pebble.File, error) {
	return dirHandle{Unusable(name), f.FS}, nil
}

// RemoveAll removes the contents of a directory, and the directory itself if possible.
func (f filesystem) RemoveAll(name string) error {
	names, err := f.List(name)
	if err != nil {
		return ignoreMissing(f.Remove(name))
	}
	for _, n := range names {
		if err := f.RemoveAll(fspath.Join(name, n)); err != nil {
			return err
		}
	}
	if err := f.Remove(name); err != nil && !errors.Is(err, syscall.EISDIR) {
		return ignoreMissing(err)
	}
	return nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (f filesystem) Link(from, to string) error {
	return &os.LinkError{Op: "link", Old: from, New: to, Err: errors.ErrUnsupported}
}

func (f filesystem) ReuseForWrite(from, to string, category pebble.DiskWriteCategory) (pebble.File, error) {
	if err := f.Remove(from); err != nil {
		return nil, err
	}
	return f.Create(to, category)
}

func (f filesystem) MkdirAll(dir string, _ os.FileMode) error { return f.FS.MkdirAll(dir) }

func (f filesystem) Stat(name string) (pebble.FileInfo, error) {
	opened, err := f.Open(name)
	if err == nil {
		defer opened.Close()
		return opened.Stat()
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	_, errList := f.List(name)
	switch {
	case errList == nil:
		return info{name: fspath.Base(name), dir: true}, nil
	case errors.Is(err, syscall.EISDIR):
		return nil, errList
	}
	return nil, err // it may be a file, and the listing's error would hide why it cannot be opened
}

func (filesystem) PathBase(name string) string     { return fspath.Base(name) }
func (filesystem) PathJoin(names ...string) string { return fspath.Join(names...) }
func (filesystem) PathDir(name string) string      { return fspath.Dir(name) }
func (filesystem) Unwrap() pebble.FS               { return nil }

// GetDiskUsage is unsupported. Pebble uses it only to remove files faster on a nearly full disk.
func (filesystem) GetDiskUsage(string) (pebble.DiskUsage, error) {
	return pebble.DiskUsage{}, pebble.ErrUnsupported
}

// file reads and writes sequentially from the start, unless the caller gives an offset.
type file struct {
	vfs.File
	name string
	read atomic.Int64
	end  int64 // Write is called by one goroutine at a time
}

func (f *file) Read(b []byte) (int, error) {
	n, err := f.ReadAt(b, f.read.Load())
	f.read.Add(int64(n))
	if n > 0 && err == io.EOF {
		err = nil
	}
	return n, err
}

func (f *file) Write(b []byte) (int, error) {
	n, err := f.WriteAt(b, f.end)
	f.end += int64(n)
	return n, err
}

func (f *file) Stat() (pebble.FileInfo, error) {
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	return info{name: fspath.Base(f.name), size: size}, nil
}

func (f *file) Preallocate(int64, int64) error    { return nil }
func (f *file) SyncData() error                   { return f.Sync() }
func (f *file) SyncTo(int64) (full bool, _ error) { return false, nil }
func (f *file) Prefetch(int64, int64) error       { return nil }
func (f *file) Fd() uintptr                       { return pebble.InvalidFd }

// dirHandle is a directory that Pebble opens to sync its entries.
type dirHandle struct {
	Unusable
	files vfs.FS
}

func (d dirHandle) Sync() error     { return d.files.SyncDir(string(d.Unusable)) }
func (d dirHandle) SyncData() error { return d.Sync() }

// Unusable is a file of that name on which all operations but Close fail. It stands where a nil file would panic if a
// version of Pebble called one more method.
type Unusable string

func (u Unusable) fail(op string) error {
	return &fs.PathError{Op: op, Path: string(u), Err: errors.ErrUnsupported}
}

func (u Unusable) Read([]byte) (int, error)           { return 0, u.fail("read") }
func (u Unusable) ReadAt([]byte, int64) (int, error)  { return 0, u.fail("read") }
func (u Unusable) Write([]byte) (int, error)          { return 0, u.fail("write") }
func (u Unusable) WriteAt([]byte, int64) (int, error) { return 0, u.fail("write") }
func (u Unusable) Preallocate(int64, int64) error     { return u.fail("preallocate") }
func (u Unusable) Prefetch(int64, int64) error        { return u.fail("prefetch") }
func (u Unusable) Stat() (pebble.FileInfo, error)     { return nil, u.fail("stat") }
func (u Unusable) Sync() error                        { return u.fail("sync") }
func (u Unusable) SyncData() error                    { return u.fail("sync") }
func (u Unusable) SyncTo(int64) (full bool, _ error)  { return false, u.fail("sync") }
func (Unusable) Close() error                         { return nil }
func (Unusable) Fd() uintptr                          { return pebble.InvalidFd }

type info struct {
	name string
	size int64
	dir  bool
}

func (i info) Name() string            { return i.name }
func (i info) Size() int64             { return i.size }
func (i info) IsDir() bool             { return i.dir }
func (info) ModTime() time.Time        { return time.Time{} }
func (info) Sys() any                  { return nil }
func (info) DeviceID() pebble.DeviceID { return pebble.DeviceID{} }
func (i info) Mode() fs.FileMode {
	if i.dir {
		return fs.ModeDir | 0o700
	}
	return 0o600
}
