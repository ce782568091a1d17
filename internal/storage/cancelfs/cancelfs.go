// Package cancelfs is a file system whose reads fail once a context is done. It interrupts work that takes no context
// and spends its time reading, such as WAL recovery.
package cancelfs

import (
	"context"
	"sync/atomic"

	"github.com/balsa-raft/balsa/vfs"
)

// FS is a vfs.FS. Reads of the files that Open returns fail with the context's error. All other calls go through.
type FS struct {
	vfs.FS
	ctx      context.Context
	detached atomic.Bool
}

// New returns a file system that reads from base until ctx is done.
func New(ctx context.Context, base vfs.FS) *FS { return &FS{FS: base, ctx: ctx} }

// Detach makes all further reads ignore the context. It returns the context's error: if that is nil, no read was
// interrupted.
func (s *FS) Detach() error {
	s.detached.Store(true)
	return s.ctx.Err()
}

// Open implements vfs.FS.
func (s *FS) Open(name string) (vfs.File, error) {
	f, err := s.FS.Open(name)
	if err != nil || s.detached.Load() {
		return f, err
	}
	return &file{File: f, fs: s}, nil
}

type file struct {
	vfs.File
	fs *FS
}

func (f *file) ReadAt(b []byte, offset int64) (int, error) {
	if !f.fs.detached.Load() {
		if err := f.fs.ctx.Err(); err != nil {
			return 0, err
		}
	}
	return f.File.ReadAt(b, offset)
}
