package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"syscall"
	"unsafe"

	"github.com/balsa-raft/balsa/internal/base/osfile"
)

// Package syscall loads this library from the system directory only.
var (
	kernel32     = syscall.NewLazyDLL("kernel32.dll")
	lockFileEx   = kernel32.NewProc("LockFileEx")
	unlockFileEx = kernel32.NewProc("UnlockFileEx")
)

// lockedByte is far beyond the end of the file, because a locked range cannot be read, not even for a backup.
func lockedByte() *syscall.Overlapped { return &syscall.Overlapped{OffsetHigh: 1 << 30} }

// lockFile locks a byte of the file. Windows releases the lock when the process exits. An exclusive open would mistake
// a virus scanner for a running member.
func lockFile(name string) (io.Closer, error) {
	const (
		failImmediately  = 1                 // LOCKFILE_FAIL_IMMEDIATELY
		exclusive        = 2                 // LOCKFILE_EXCLUSIVE_LOCK
		errLockViolation = syscall.Errno(33) // ERROR_LOCK_VIOLATION
	)
	f, err := osfile.OpenOrCreate(name)
	if err != nil {
		return nil, err
	}
	succeeded, _, err := lockFileEx.Call(f.Fd(), exclusive|failImmediately, 0, 1, 0,
		uintptr(unsafe.Pointer(lockedByte())))
	if succeeded != 0 {
		return rangeLock{f}, nil
	}
	f.Close()
	if errors.Is(err, errLockViolation) {
		return nil, lockedError(name)
	}
	return nil, &fs.PathError{Op: "lock", Path: name, Err: err}
}

// rangeLock is a lock that is held.
type rangeLock struct{ *os.File }

// Close unlocks explicitly, because Windows may take its time to release the lock of a closed file.
func (l rangeLock) Close() error {
	unlockFileEx.Call(l.Fd(), 0, 1, 0, uintptr(unsafe.Pointer(lockedByte()))) // if this fails, the close releases it
	return l.File.Close()
}
