//go:build darwin || dragonfly || freebsd || illumos || linux || netbsd || openbsd

package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/osfile"
)

// lockFile uses flock, which the kernel releases when the process exits. The file is never removed: otherwise two
// processes could each lock a different file with this name.
func lockFile(name string) (io.Closer, error) {
	f, err := osfile.OpenOrCreate(name)
	if err != nil {
		return nil, err
	}
	for {
		err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if err != syscall.EINTR {
			break
		}
	}
	if err == nil {
		return flock{f}, nil
	}
	f.Close()
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, lockedError(name)
	}
	return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
}

// flock is a lock that is held.
type flock struct{ *os.File }

// Close unlocks explicitly before it closes the file. A child process that was just forked briefly shares the
// descriptor, and would keep holding the lock.
func (l flock) Close() error {
	return errors.Join(syscall.Flock(int(l.Fd()), syscall.LOCK_UN), l.File.Close())
}
