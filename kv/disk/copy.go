package disk

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// OpenCopy opens a copy of the disk in the directory source. The copy may be written to, and source stays as it is,
// byte by byte: its files are only read, where they are, and all that changes is written to o.Dir. So a copy takes a
// moment, and little space at first. Until it is closed, no process can open the disk itself.
//
// o.Dir must be new or empty, and is of no use without source. If source has no disk, the copy is empty. o.FS must be
// nil.
func OpenCopy(o Options, source string) (kv.Disk, error) {
	o.Dir = path.Clean(filepath.ToSlash(o.Dir))
	o.FS = &overlay{FS: vfs.OS(), dir: o.Dir, source: source, gone: map[string]bool{}}
	return Open(o)
}

// overlay is the files of one directory, and those of another that it has no file for. All changes are made in the
// first.
type overlay struct {
	vfs.FS
	dir, source string

	mu   sync.Mutex
	gone map[string]bool // what was removed or replaced of source, by the names in dir
}

// below returns the name in source of a file that was not removed or replaced.
func (o *overlay) below(name string) (in string, ok bool) {
	rest, ok := strings.CutPrefix(name, o.dir)
	o.mu.Lock()
	defer o.mu.Unlock()
	return filepath.Join(o.source, filepath.FromSlash(rest)), ok && !o.gone[name]
}

// isBelow reports whether the name is that of a file in source.
func (o *overlay) isBelow(name string) bool {
	in, ok := o.below(name)
	if ok {
		_, err := os.Lstat(in)
		ok = !errors.Is(err, fs.ErrNotExist)
	}
	return ok
}

// hide takes a name from a file in source.
func (o *overlay) hide(name string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.gone[name] = true
}

func (o *overlay) Create(name string) (vfs.File, error) {
	if o.isBelow(name) {
		return nil, &fs.PathError{Op: "create", Path: name, Err: fs.ErrExist}
	}
	return o.FS.Create(name)
}

func (o *overlay) Open(name string) (vfs.File, error) {
	f, err := o.FS.Open(name)
	if in, ok := o.below(name); ok && errors.Is(err, fs.ErrNotExist) {
		below, err := os.Open(in)
		if err != nil {
			return nil, err
		}
		return unchanged{below}, nil
	}
	return f, err
}

func (o *overlay) Remove(name string) error {
	below := o.isBelow(name)
	o.hide(name)
	if err := o.FS.Remove(name); !below || !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Rename fails for files of source. None is renamed: only new files are, when they are complete.
func (o *overlay) Rename(from, to string) error {
	if err := o.FS.Rename(from, to); err != nil {
		return err
	}
	o.hide(to)
	return nil
}

func (o *overlay) List(dir string) ([]string, error) {
	names, err := o.FS.List(dir)
	in, ok := o.below(dir)
	if !ok || err != nil && !errors.Is(err, fs.ErrNotExist) {
		return names, err
	}
	below, errBelow := os.ReadDir(in)
	switch {
	case errors.Is(errBelow, fs.ErrNotExist):
		return names, err
	case errBelow != nil:
		return nil, errBelow
	}
	for _, e := range below {
		if _, ok := o.below(path.Join(dir, e.Name())); ok {
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// Lock takes the lock of source, if that has one, so that nobody removes the files that are read here.
func (o *overlay) Lock(name string) (io.Closer, error) {
	if in, ok := o.below(name); ok && o.isBelow(name) {
		return o.FS.Lock(in)
	}
	return o.FS.Lock(name)
}

// unchanged is a file of source. The operating system rejects writes to it, because it was opened to be read.
type unchanged struct{ *os.File }

func (unchanged) Sync() error            { return nil }
func (unchanged) Allocate(_ int64) error { return errors.ErrUnsupported }

func (f unchanged) Size() (int64, error) {
	is, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return is.Size(), nil
}
