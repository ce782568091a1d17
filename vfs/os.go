package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/dirpin"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/base/simdisk"
)

// OS is the operating system's file system. Its errors are *fs.PathError or *os.LinkError, which name the path.
//
// While a lock is held, operations in the lock file's directory fail if its path now refers to a different directory,
// for example after a mount.
//
// On Windows, an operation waits for up to 10 seconds while another program, such as a virus scanner, holds its file.
func OS() FS {
	if simdisk.Installed != nil {
		return simdisk.Installed.(FS)
	}
	return osFS{}
}

type osFS struct{}

// dirPerm keeps other users from reading client data.
const dirPerm = 0o700

func (osFS) Create(name string) (File, error) { return openFile(name, osfile.Create) }

func (osFS) Open(name string) (File, error) { return openFile(name, osfile.Open) }

// checkPins fails if one of the names is in a locked directory that has been replaced.
func checkPins(op string, names ...string) error {
	for _, name := range names {
		if err := dirpin.Check(filepath.FromSlash(name)); err != nil {
			return &fs.PathError{Op: op, Path: name, Err: err}
		}
	}
	return nil
}

func openFile(name string, open func(string) (*os.File, error)) (File, error) {
	if err := checkPins("open", name); err != nil {
		return nil, err
	}
	f, err := open(filepath.FromSlash(name))
	if err != nil {
		return nil, err
	}
	return newOSFile(f)
}

func (osFS) Remove(name string) error {
	if err := checkPins("remove", name); err != nil {
		return err
	}
	return osfile.Remove(filepath.FromSlash(name))
}

func (osFS) Rename(from, to string) error {
	if err := checkPins("rename", from, to); err != nil {
		return err
	}
	return osfile.Rename(filepath.FromSlash(from), filepath.FromSlash(to))
}

func (osFS) List(dir string) ([]string, error) {
	if err := checkPins("open", dir); err != nil {
		return nil, err
	}
	es, err := osfile.ReadDir(filepath.FromSlash(dir)) // sorted by name
	if err != nil {
		return nil, err
	}
	names := make([]string, len(es))
	for i, e := range es {
		names[i] = e.Name()
	}
	return names, nil
}

func (f osFS) MkdirAll(dir string) error {
	if err := checkPins("mkdir", dir); err != nil {
		return err
	}
	dir = filepath.Clean(filepath.FromSlash(dir))
	parent := filepath.Dir(dir)
	if _, err := os.Stat(dir); err != nil && parent != dir {
		if !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := f.MkdirAll(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(dir, dirPerm); err == nil {
		dirpin.Created(dir)
	} else {
		if !errors.Is(err, fs.ErrExist) {
			return err
		}
		if st, err := os.Stat(dir); err != nil {
			return err
		} else if !st.IsDir() {
			return &fs.PathError{Op: "mkdir", Path: dir, Err: oserr.NotDir}
		}
	}
	// Sync even if the directory existed: the process that created it may have been killed before its sync.
	return syncEntry(dir)
}

// syncEntry makes the entry of a directory in its parent durable.
//
// The parent may be one that this user cannot list, or on a read-only file system below a mounted volume. Then the
// directory itself is synced. A journaling file system commits a new directory and its entry together.
func syncEntry(dir string) error {
	err := osfile.SyncDir(filepath.Dir(dir))
	isOutOfReach := errors.Is(err, fs.ErrPermission) || errors.Is(err, osfile.ErrNoDirSync) ||
		oserr.Is(err, syscall.EROFS)
	if !isOutOfReach {
		return err
	}
	return osfile.SyncDir(dir)
}

func (osFS) SyncDir(dir string) error { return osfile.SyncDir(filepath.FromSlash(dir)) }

func (osFS) Lock(name string) (io.Closer, error) {
	held, err := lockFile(filepath.FromSlash(name))
	if err != nil {
		return nil, err
	}
	return dirpin.Lock(filepath.FromSlash(name), held), nil
}

func lockedError(name string) error { return &fs.PathError{Op: "lock", Path: name, Err: ErrLocked} }

func (f *osFile) Size() (int64, error) {
	st, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return st.Size(), nil
}
