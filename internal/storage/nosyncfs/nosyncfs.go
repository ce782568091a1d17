// Package nosyncfs is the operating system's file system without fsync, for --unsafe-no-fsync. What is written survives
// a crash of the process, but not of the host.
package nosyncfs

import (
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/base/dirpin"
	"github.com/balsa-raft/balsa/vfs"
)

// OS returns the file system.
func OS() vfs.FS { return filesystem{vfs.OS()} }

type filesystem struct{ vfs.FS }

func (f filesystem) Create(name string) (vfs.File, error) { return wrap(f.FS.Create(name)) }
func (f filesystem) Open(name string) (vfs.File, error)   { return wrap(f.FS.Open(name)) }
func (filesystem) SyncDir(string) error                   { return nil }

// MkdirAll bypasses that of vfs.OS, which fsyncs the parents.
func (filesystem) MkdirAll(dir string) error {
	dir = filepath.FromSlash(dir)
	if err := dirpin.Check(dir); err != nil {
		return err
	}
	defer dirpin.Created(dir)
	return os.MkdirAll(dir, 0o700)
}

type file struct{ vfs.File }

func wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return file{f}, nil
}

func (file) Sync() error { return nil }
