//go:build !(darwin || dragonfly || freebsd || illumos || linux || netbsd || openbsd || windows)

package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"github.com/balsa-raft/balsa/internal/base/osfile"
)

// lockFile creates the file, and removes it when the lock is closed. This system has no lock that is released on
// process exit, so after a crash the operator must remove the file named in the error.
func lockFile(name string) (io.Closer, error) {
	f, err := osfile.Create(name)
	if errors.Is(err, fs.ErrExist) {
		return nil, lockedError(name)
	}
	if err != nil {
		return nil, err
	}
	return exclusiveFile{f}, nil
}

type exclusiveFile struct{ *os.File }

func (f exclusiveFile) Close() error {
	return errors.Join(f.File.Close(), osfile.Remove(f.Name()))
}
