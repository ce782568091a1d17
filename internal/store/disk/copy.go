package disk

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// OpenCopy opens a copy-on-write copy of the disk in the directory source. The files of source are read in place and
// never modified; all changes are written to o.Dir. So opening a copy is fast, and it initially takes little space.
// Until it is closed, no process can open the source disk.
//
// o.Dir must be new or empty, and is unusable without source. If source has no disk, the copy is empty. o.FS must be
// nil.
func OpenCopy(o Options, source string) (kv.Disk, error) {
	o.Dir = fspath.Clean(filepath.ToSlash(o.Dir))
	o.FS = &overlay{FS: vfs.OS(), dir: o.Dir, source: source, hidden: map[string]bool{}}
	return Open(o)
}

// overlay is an overlay file system: the writable directory dir on top of the read-only directory source.
type overlay struct {
	vfs.FS
	dir, source string

	mu     sync.Mutex
	hidden map[string]bool // files of source that were removed or replaced, by their paths in dir
}

// sourcePath maps a path in dir to the path in source. ok is false if that file was removed or replaced.
func (o *overlay) sourcePath(name string) (in string, ok bool) {
	rest, ok := strings.CutPrefix(name, o.dir)
	o.mu.Lock()
	defer o.mu.Unlock()
	return filepath.Join(o.source, filepath.FromSlash(rest)), ok && !o.hidden[name]
}

// inSource reports whether the name refers to a file in source.
func (o *overlay) inSource(name string) bool {
	in, ok := o.sourcePath(name)
	if ok {
		_, err := os.Lstat(in)
		ok = !errors.Is(err, fs.ErrNotExist)
	}
	return ok
}

// hide makes a file in source invisible.
func (o *overlay) hide(name string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.hidden[name] = true
}

func (o *overlay) Create(name string) (vfs.File, error) {
	if o.inSource(name) {
		return nil, &fs.PathError{Op: "create", Path: name, Err: fs.ErrExist}
	}
	return o.FS.Create(name)
}

func (o *overlay) Open(name string) (vfs.File, error) {
	f, err := o.FS.Open(name)
	if in, ok := o.sourcePath(name); ok && errors.Is(err, fs.ErrNotExist) {
		file, err := os.Open(in)
		if err != nil {
			return nil, err
		}
		return sourceFile{file}, nil
	}
	return f, err
}

func (o *overlay) Remove(name string) error {
	inSource := o.inSource(name)
	o.hide(name)
	if err := o.FS.Remove(name); !inSource || !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Rename fails for files of source. That is never needed: only new files are renamed, once they are complete.
func (o *overlay) Rename(from, to string) error {
	if err := o.FS.Rename(from, to); err != nil {
		return err
	}
	o.hide(to)
	return nil
}

func (o *overlay) List(dir string) ([]string, error) {
	names, err := o.FS.List(dir)
	in, ok := o.sourcePath(dir)
	if !ok || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return names, err
	}
	entries, errSource := os.ReadDir(in)
	switch {
	case errors.Is(errSource, fs.ErrNotExist):
		return names, err
	case errSource != nil:
		return nil, errSource
	}
	for _, e := range entries {
		if _, ok := o.sourcePath(fspath.Join(dir, e.Name())); ok {
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// Lock takes the lock file of source, if it exists, so that no other process removes the files that are read here.
func (o *overlay) Lock(name string) (io.Closer, error) {
	if in, ok := o.sourcePath(name); ok && o.inSource(name) {
		return o.FS.Lock(in)
	}
	return o.FS.Lock(name)
}

// sourceFile is a file of source. It is opened read-only, so the operating system rejects writes.
type sourceFile struct{ *os.File }

func (sourceFile) Sync() error            { return nil }
func (sourceFile) Allocate(_ int64) error { return errors.ErrUnsupported }

func (f sourceFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
