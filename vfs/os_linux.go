package vfs

import (
	"io/fs"
	"os"
	"syscall"
)

// osFile syncs with fdatasync, which avoids the journal commit that fsync needs for the modification time.
type osFile struct {
	*os.File
	conn      syscall.RawConn
	fdatasync func(fd uintptr) // held here so that Sync allocates nothing
	err       error            // fdatasync's result
}

func newOSFile(f *os.File) (File, error) {
	conn, err := f.SyscallConn()
	if err != nil {
		f.Close()
		return nil, err
	}
	of := &osFile{File: f, conn: conn}
	of.fdatasync = func(fd uintptr) {
		for {
			if of.err = syscall.Fdatasync(int(fd)); of.err != syscall.EINTR {
				return
			}
		}
	}
	return of, nil
}

// Allocate writes nothing: the extents are marked unwritten, so the sync after the first write to each must also update
// metadata.
func (f *osFile) Allocate(size int64) error {
	var err error
	if closed := f.conn.Control(func(fd uintptr) {
		for {
			if err = syscall.Fallocate(int(fd), 0, 0, size); err != syscall.EINTR {
				return
			}
		}
	}); closed != nil {
		err = fs.ErrClosed
	}
	if err != nil {
		return &fs.PathError{Op: "fallocate", Path: f.Name(), Err: err}
	}
	return nil
}

// Sync uses RawConn rather than Fd, so that the descriptor cannot be closed and reused for another file during the
// call.
func (f *osFile) Sync() error {
	if err := f.conn.Control(f.fdatasync); err != nil {
		return &fs.PathError{Op: "fdatasync", Path: f.Name(), Err: fs.ErrClosed}
	}
	if f.err != nil {
		return &fs.PathError{Op: "fdatasync", Path: f.Name(), Err: f.err}
	}
	return nil
}
