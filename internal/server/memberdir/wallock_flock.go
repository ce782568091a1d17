//go:build darwin || dragonfly || freebsd || illumos || linux || netbsd || openbsd

package memberdir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	"github.com/balsa-raft/balsa/vfs"
)

// lockWAL locks the directory itself, because a lock file would keep it from looking empty. It fails only if the lock
// is held: the directory may not be mounted yet, and NFS cannot lock one.
func lockWAL(dir string) (io.Closer, error) {
	f, err := os.Open(dir)
	if err != nil {
		return io.NopCloser(nil), nil
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		f.Close()
		return nil, fmt.Errorf("the WAL directory %s is in use: %w", dir, vfs.ErrLocked)
	}
	return dirLock{f}, nil
}

type dirLock struct{ dir *os.File }

// Close unlocks explicitly, because a child process that is starting has a copy of the descriptor.
func (l dirLock) Close() error {
	_ = syscall.Flock(int(l.dir.Fd()), syscall.LOCK_UN) // it fails where the lock has failed
	return l.dir.Close()
}
