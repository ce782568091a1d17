package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/balsa-raft/balsa/internal/storage/dirpin"
	"github.com/balsa-raft/balsa/internal/storage/simdisk"
)

// OS is the operating system's file system. Its errors are *fs.PathError or *os.LinkError, which name the path.
//
// While a lock is held, operations in the lock file's directory fail if its path now refers to a different directory,
// for example after a mount.
func OS() FS {
	if simdisk.Installed != nil {
		return simdisk.Installed.(FS)
	}
	return osFS{}
}

type osFS struct{}

// Files hold client data, so only their owner may read them.
const (
	filePerm = 0o600
	dirPerm  = 0o700
)

func (osFS) Create(name string) (File, error) {
	return openFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL)
}

func (osFS) Open(name string) (File, error) { return openFile(name, os.O_RDWR) }

// checkPins fails if one of the names is in a locked directory that has been replaced.
func checkPins(op string, names ...string) error {
	for _, name := range names {
		if err := dirpin.Check(filepath.FromSlash(name)); err != nil {
			return &fs.PathError{Op: op, Path: name, Err: err}
		}
	}
	return nil
}

func openFile(name string, flag int) (File, error) {
	if err := checkPins("open", name); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.FromSlash(name), flag, filePerm)
	if err != nil {
		return nil, err
	}
	return newOSFile(f)
}

func (osFS) Remove(name string) error {
	if err := checkPins("remove", name); err != nil {
		return err
	}
	return os.Remove(filepath.FromSlash(name))
}

func (osFS) Rename(from, to string) error {
	if err := checkPins("rename", from, to); err != nil {
		return err
	}
	return os.Rename(filepath.FromSlash(from), filepath.FromSlash(to))
}

func (osFS) List(dir string) ([]string, error) {
	if err := checkPins("open", dir); err != nil {
		return nil, err
	}
	es, err := os.ReadDir(filepath.FromSlash(dir)) // sorted by name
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
			return &fs.PathError{Op: "mkdir", Path: dir, Err: syscall.ENOTDIR}
		}
	}
	// Sync even if the directory existed: the process that created it may have been killed before its sync.
	return f.SyncDir(parent)
}

func (osFS) SyncDir(dir string) error {
	d, err := os.Open(filepath.FromSlash(dir))
	if err != nil {
		return err
	}
	err = syncDir(d)
	if errClose := d.Close(); err == nil {
		err = errClose
	}
	return err
}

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
