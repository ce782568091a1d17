// Package osfile changes files with the same results on Unix and on Windows.
//
// With package os on Windows, a file cannot be renamed or removed while it is open, be it in this process or in a virus
// scanner, and a directory cannot be synced. Here a file that Open or Create has returned can be renamed and removed,
// and an operation waits for some seconds while another program holds its file.
//
// Two limits remain on Windows. A directory cannot be renamed while a file in it is open. And only NTFS can replace a
// file that is open.
package osfile

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
)

// filePerm keeps other users from reading client data. On Windows, a file inherits the rights of its directory.
const filePerm = 0o600

// Create creates a file for reading and writing. It fails with fs.ErrExist if the name exists.
func Create(name string) (*os.File, error) { return openFile(name, os.O_CREATE|os.O_EXCL) }

// Open opens a file for reading and writing.
func Open(name string) (*os.File, error) { return openFile(name, 0) }

// OpenOrCreate is Open, but creates a file that is missing.
func OpenOrCreate(name string) (*os.File, error) { return openFile(name, os.O_CREATE) }

// CreateUnnamed creates a file in dir, or in the temporary directory, and removes its name. So not even a killed
// process leaves the file behind.
func CreateUnnamed(dir, prefix string) (*os.File, error) {
	f, err := Create(filepath.Join(cmp.Or(dir, os.TempDir()), prefix+randomName()))
	if err != nil {
		return nil, err
	}
	if err := Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func randomName() string { return fmt.Sprintf("%016x", rand.Uint64()) }

// ErrNoDirSync is wrapped by the error of SyncDir if the file system does not implement that operation.
var ErrNoDirSync = errors.New("this file system cannot sync a directory, so a power failure could lose files: " +
	"choose a directory on a local disk")

// SyncDir makes the entries of a directory durable.
func SyncDir(dir string) error {
	d, err := openDirForSync(dir)
	if err != nil {
		return err
	}
	errSync := d.Sync()
	errClose := d.Close()
	if isUnsupported(errSync) {
		return fmt.Errorf("%w: %w", errSync, ErrNoDirSync)
	}
	return errors.Join(errSync, errClose)
}

func isUnsupported(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) || errors.Is(err, errNotImplemented)
}
