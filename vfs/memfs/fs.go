package memfs

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/vfs"
)

// FS is an in-memory disk. It is safe for concurrent use.
type FS struct {
	mu       sync.Mutex // guards everything below, and every inode
	hook     Hook
	capacity int64 // in bytes; zero: no limit
	dirs     map[string]bool
	names    map[string]*inode // the visible names
	durable  map[string]*inode // the names that survive any crash
	pending  []nameOp          // the changes from durable to names, in order
	locks    map[string]bool
	crashed  bool // see Crash
}

// nameOp is a directory update that is not durable yet: a removal, a creation, or both at once for a rename.
type nameOp struct {
	removed, added string // empty: none
	file           *inode
}

func (o nameOp) apply(names map[string]*inode) {
	if o.removed != "" {
		delete(names, o.removed)
	}
	if o.added != "" {
		names[o.added] = o.file
	}
}

// touches reports whether o changes one of the directories.
func (o nameOp) touches(dirs map[string]bool) bool {
	return o.removed != "" && dirs[path.Dir(o.removed)] || o.added != "" && dirs[path.Dir(o.added)]
}

// clean returns the one spelling of a name. On Windows, a test's directory may have backslashes.
func clean(name string) string { return path.Clean(filepath.ToSlash(name)) }

// New returns an empty disk.
func New() *FS {
	return &FS{
		dirs:    map[string]bool{".": true, "/": true},
		names:   make(map[string]*inode),
		durable: make(map[string]*inode),
		locks:   make(map[string]bool),
	}
}

// SetCapacity limits the sum of the files' sizes: writes beyond it fail with syscall.ENOSPC. Zero lifts the limit.
func (d *FS) SetCapacity(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.capacity = bytes
}

// Used is the sum of the files' sizes, which SetCapacity limits.
func (d *FS) Used() (bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, n := range d.names {
		bytes += n.now.size
	}
	return bytes
}

// do runs one operation: the hook first, then f under the lock. A hook that returns ErrPretend skips f.
func (d *FS) do(op Op, name string, f func() error) error {
	err := d.callHook(op, name)
	if err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		if err = ErrCrashed; !d.crashed {
			err = f()
		}
	} else if errors.Is(err, ErrPretend) {
		return nil
	}
	return pathError(op, name, err)
}

// callHook calls the hook without the lock, so that it may use the disk or block.
func (d *FS) callHook(op Op, name string) error {
	d.mu.Lock()
	hook := d.hook
	d.mu.Unlock()
	if hook == nil {
		return nil
	}
	return hook(op, name)
}

func pathError(op Op, name string, err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	return &fs.PathError{Op: op.String(), Path: name, Err: err}
}

// Create implements vfs.FS.
func (d *FS) Create(name string) (vfs.File, error) {
	name = clean(name)
	f := &file{disk: d}
	err := d.do(OpCreate, name, func() error {
		switch {
		case d.names[name] != nil || d.dirs[name]:
			return fs.ErrExist
		case !d.dirs[path.Dir(name)]:
			return fs.ErrNotExist
		}
		f.inode = d.createLocked(name)
		return nil
	})
	return f.opened(err)
}

func (d *FS) createLocked(name string) *inode {
	n := &inode{name: name}
	d.changeLocked(nameOp{added: name, file: n})
	return n
}

func (d *FS) changeLocked(o nameOp) {
	o.apply(d.names)
	d.pending = append(d.pending, o)
}

// Open implements vfs.FS.
func (d *FS) Open(name string) (vfs.File, error) {
	name = clean(name)
	f := &file{disk: d}
	err := d.do(OpOpen, name, func() (err error) {
		f.inode, err = d.lookupLocked(name)
		return err
	})
	return f.opened(err)
}

func (d *FS) lookupLocked(name string) (*inode, error) {
	if n := d.names[name]; n != nil {
		return n, nil
	}
	if d.dirs[name] {
		return nil, syscall.EISDIR
	}
	return nil, fs.ErrNotExist
}

// Remove implements vfs.FS.
func (d *FS) Remove(name string) error {
	name = clean(name)
	return d.do(OpRemove, name, func() error {
		if _, err := d.lookupLocked(name); err != nil {
			return err
		}
		d.changeLocked(nameOp{removed: name})
		return nil
	})
}

// Rename implements vfs.FS.
func (d *FS) Rename(from, to string) error {
	from, to = clean(from), clean(to)
	return d.do(OpRename, from, func() error {
		n, err := d.lookupLocked(from)
		switch {
		case err != nil:
			return err
		case d.dirs[to]:
			return syscall.EISDIR
		case !d.dirs[path.Dir(to)]:
			return fs.ErrNotExist
		case from != to:
			d.changeLocked(nameOp{removed: from, added: to, file: n})
			n.name = to
		}
		return nil
	})
}

// List implements vfs.FS.
func (d *FS) List(dir string) (names []string, err error) {
	dir = clean(dir)
	err = d.do(OpList, dir, func() error {
		if !d.dirs[dir] {
			return fs.ErrNotExist
		}
		for name := range d.names {
			if path.Dir(name) == dir {
				names = append(names, path.Base(name))
			}
		}
		for name := range d.dirs {
			if name != dir && path.Dir(name) == dir {
				names = append(names, path.Base(name))
			}
		}
		slices.Sort(names)
		return nil
	})
	return names, err
}

// MkdirAll implements vfs.FS.
func (d *FS) MkdirAll(dir string) error {
	dir = clean(dir)
	return d.do(OpMkdirAll, dir, func() error {
		for p := dir; !d.dirs[p]; p = path.Dir(p) {
			if d.names[p] != nil {
				return oserr.NotDir
			}
		}
		for p := dir; !d.dirs[p]; p = path.Dir(p) {
			d.dirs[p] = true
		}
		return nil
	})
}

// SyncDir implements vfs.FS.
func (d *FS) SyncDir(dir string) error {
	dir = clean(dir)
	return d.do(OpSyncDir, dir, func() error {
		if !d.dirs[dir] {
			return fs.ErrNotExist
		}
		d.syncNamesLocked(dir)
		return nil
	})
}

// syncNamesLocked makes the changes in dir durable. A rename between two directories becomes durable when either is
// synced, along with all earlier changes in the other: otherwise a crash could bring back the old name beside the new
// one.
func (d *FS) syncNamesLocked(dir string) {
	dirs := map[string]bool{dir: true}
	keep := make([]bool, len(d.pending))
	for i := len(d.pending) - 1; i >= 0; i-- {
		o := d.pending[i]
		if keep[i] = !o.touches(dirs); keep[i] {
			continue
		}
		for _, name := range []string{o.removed, o.added} {
			if name != "" {
				dirs[path.Dir(name)] = true
			}
		}
	}
	var remaining []nameOp
	for i, o := range d.pending {
		if keep[i] {
			remaining = append(remaining, o)
		} else {
			o.apply(d.durable)
		}
	}
	d.pending = remaining
}

// Lock implements vfs.FS. A clone has no locks: the processes that held them are gone.
func (d *FS) Lock(name string) (io.Closer, error) {
	name = clean(name)
	err := d.do(OpLock, name, func() error {
		switch {
		case d.locks[name]:
			return vfs.ErrLocked
		case !d.dirs[path.Dir(name)]:
			return fs.ErrNotExist
		}
		if d.names[name] == nil {
			d.createLocked(name)
		}
		d.locks[name] = true
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &lock{disk: d, name: name}, nil
}

type lock struct {
	disk *FS
	name string
	once sync.Once
}

func (l *lock) Close() error {
	l.once.Do(func() {
		l.disk.mu.Lock()
		defer l.disk.mu.Unlock()
		delete(l.disk.locks, l.name)
	})
	return nil
}

// freeBytesLocked is the free space in bytes.
func (d *FS) freeBytesLocked() int64 {
	if d.capacity == 0 {
		return 1 << 62
	}
	free := d.capacity
	for _, n := range d.names {
		free -= n.now.size
	}
	return max(free, 0)
}

// Flip inverts the bits of mask in one stored byte, in both the visible and the durable state, to simulate corruption.
func (d *FS) Flip(name string, offset int64, mask byte) error {
	name = clean(name)
	d.mu.Lock()
	defer d.mu.Unlock()
	n, err := d.lookupLocked(name)
	if err == nil && (offset < 0 || offset >= n.now.size) {
		err = fs.ErrInvalid
	}
	if err != nil {
		return &fs.PathError{Op: "flip", Path: name, Err: err}
	}
	n.now.flip(offset, mask)
	n.durable.flip(offset, mask)
	return nil
}

// String lists the files with their sizes, one per line. Names and contents that a crash may lose are marked with *.
func (d *FS) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	var b strings.Builder
	for _, name := range sortedNames(d.names) {
		n := d.names[name]
		b.WriteString(name)
		if d.durable[name] != n {
			b.WriteByte('*')
		}
		b.WriteString(" " + n.String() + "\n")
	}
	return b.String()
}
