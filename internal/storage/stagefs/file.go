package stagefs

import (
	"bytes"
	"errors"
	"io"
	"io/fs"

	"github.com/balsa-raft/balsa/vfs"
)

// inode is a file's staged content: a file of the base, or nothing, followed by the edits.
type inode struct {
	origin string // the name in the base; empty: it is created by Commit
	edits  []edit
}

// edit writes data at an offset, and extends the file up to their end. With truncate the file ends there.
type edit struct {
	offset   int64
	data     []byte
	truncate bool
}

// file is a file that was opened before Commit. It stays valid after that.
type file struct {
	fs    *FS
	inode *inode
	name  string

	// Guarded by fs.mu until the changes are committed.
	base      vfs.File // nil until Commit if the inode has no origin
	journaled bool     // the journal uses base
	closed    bool     // by the caller
	released  bool     // base is closed
}

// usable returns an error if the file cannot be used.
func (f *file) usable() error {
	if f.closed {
		return &fs.PathError{Op: "use", Path: f.name, Err: fs.ErrClosed}
	}
	return f.fs.err
}

func (f *file) ReadAt(b []byte, offset int64) (int, error) {
	if !f.fs.lock() {
		return f.base.ReadAt(b, offset)
	}
	defer f.fs.mu.Unlock()
	if f.usable() == nil && f.base != nil && len(f.inode.edits) == 0 {
		return f.base.ReadAt(b, offset)
	}
	size, err := f.size()
	if err != nil {
		return 0, err
	}
	clear(b)
	if f.base != nil {
		if _, err := f.base.ReadAt(b, offset); err != nil && err != io.EOF {
			return 0, err
		}
	}
	for _, e := range f.inode.edits {
		rest := b[min(max(e.offset-offset, 0), int64(len(b))):]
		if e.truncate {
			clear(rest)
		}
		copy(rest, e.data[min(max(offset-e.offset, 0), int64(len(e.data))):])
	}
	if n := max(size-offset, 0); n < int64(len(b)) {
		return int(n), io.EOF
	}
	return len(b), nil
}

func (f *file) Size() (int64, error) {
	if !f.fs.lock() {
		return f.base.Size()
	}
	defer f.fs.mu.Unlock()
	return f.size()
}

func (f *file) size() (size int64, err error) {
	if err = f.usable(); err == nil && f.base != nil {
		size, err = f.base.Size()
	}
	for _, e := range f.inode.edits {
		if end := e.offset + int64(len(e.data)); e.truncate || end > size {
			size = end
		}
	}
	return size, err
}

// edit stages a change, or runs op if the changes are committed.
func (f *file) edit(e edit, op func() error) error {
	return f.fs.do(op, func() error {
		err := f.usable()
		if err == nil {
			f.inode.edits, f.journaled = append(f.inode.edits, e), true
		}
		return err
	})
}

func (f *file) WriteAt(b []byte, offset int64) (int, error) {
	if f.fs.Committed() {
		return f.base.WriteAt(b, offset)
	}
	if len(b) == 0 {
		return 0, nil
	}
	data := bytes.Clone(b)
	if err := f.edit(edit{offset: offset, data: data}, func() error {
		_, err := f.base.WriteAt(data, offset)
		return err
	}); err != nil {
		return 0, err
	}
	return len(b), nil
}

func (f *file) Truncate(size int64) error {
	return f.edit(edit{offset: size, truncate: true}, func() error { return f.base.Truncate(size) })
}

// Allocate cannot know before Commit whether the base supports it. If it does not, Commit writes zeros.
func (f *file) Allocate(size int64) error {
	if f.fs.Committed() {
		return f.base.Allocate(size)
	}
	return f.edit(edit{offset: size}, func() error {
		if err := f.base.Allocate(size); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
		end, err := f.base.Size()
		if err == nil && end < size {
			_, err = f.base.WriteAt(make([]byte, size-end), end)
		}
		return err
	})
}

func (f *file) Sync() error {
	if !f.fs.lock() {
		return f.base.Sync()
	}
	defer f.fs.mu.Unlock()
	if err := f.usable(); err != nil {
		return err
	}
	if f.base != nil && len(f.inode.edits) == 0 {
		return f.base.Sync()
	}
	f.fs.journal, f.journaled = append(f.fs.journal, func() error { return f.base.Sync() }), true
	return nil
}

func (f *file) Close() error {
	if !f.fs.lock() {
		return f.base.Close()
	}
	defer f.fs.mu.Unlock()
	if f.closed {
		return f.usable()
	}
	if f.closed = true; !f.journaled || f.fs.err != nil {
		return f.closeBase()
	}
	f.fs.journal, f.fs.closing = append(f.fs.journal, f.closeBase), append(f.fs.closing, f)
	return nil
}

// closeBase may be called twice. It keeps base, which then fails all calls.
func (f *file) closeBase() error {
	if f.base == nil || f.released {
		return nil
	}
	f.released = true
	return f.base.Close()
}
