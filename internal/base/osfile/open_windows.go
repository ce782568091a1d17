package osfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
)

const (
	errNotImplemented = syscall.Errno(1) // ERROR_INVALID_FUNCTION

	// shareAll lets others use a file as on Unix. Package os leaves out FILE_SHARE_DELETE, which a rename needs too.
	shareAll = syscall.FILE_SHARE_READ | syscall.FILE_SHARE_WRITE | syscall.FILE_SHARE_DELETE
)

// openRequest has the arguments of CreateFile.
type openRequest struct {
	access      uint32
	share       uint32
	disposition uint32
	flags       uint32
}

func (r openRequest) open(name string) (*os.File, error) {
	encoded, err := syscall.UTF16PtrFromString(name)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	handle, err := syscall.CreateFile(encoded, r.access, r.share, nil, r.disposition, r.flags, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(handle), name), nil
}

func (r openRequest) openWhenFree(name string) (f *os.File, err error) {
	err = retryWhile(isInUse, func() error {
		f, err = r.open(name)
		return err
	})
	return f, err
}

func openFile(name string, creation int) (*os.File, error) {
	request := openRequest{
		access:      syscall.GENERIC_READ | syscall.GENERIC_WRITE,
		share:       shareAll,
		disposition: syscall.OPEN_EXISTING,
		flags:       syscall.FILE_ATTRIBUTE_NORMAL,
	}
	errForDir := syscall.EISDIR
	switch creation {
	case os.O_CREATE:
		request.disposition = syscall.OPEN_ALWAYS
	case os.O_CREATE | os.O_EXCL:
		request.disposition = syscall.CREATE_NEW
		request.flags |= syscall.FILE_FLAG_OPEN_REPARSE_POINT // or a dangling link would be followed
		errForDir = syscall.EEXIST
	}
	f, err := request.openWhenFree(name)
	switch {
	case errors.Is(err, fs.ErrPermission) && isDir(name):
		return nil, &fs.PathError{Op: "open", Path: name, Err: errForDir}
	case errors.Is(err, fs.ErrNotExist) && leadsToFile(filepath.Dir(name)):
		return nil, &fs.PathError{Op: "open", Path: name, Err: oserr.NotDir}
	}
	return f, err
}

// OpenFile is os.OpenFile, for a file that need not be renamed or removed while it is open.
func OpenFile(name string, flag int) (f *os.File, err error) {
	err = retryWhile(isInUse, func() error {
		f, err = os.OpenFile(name, flag, filePerm)
		return err
	})
	return f, err
}

// Truncate is f.Truncate. It also works for a file that was opened with os.O_APPEND.
func Truncate(f *os.File, size int64) error {
	const errMapped = syscall.Errno(1224) // ERROR_USER_MAPPED_FILE
	isMapped := func(err error) bool { return errors.Is(err, errMapped) }
	err := retryWhile(isMapped, func() error { return f.Truncate(size) })
	if errors.Is(err, fs.ErrPermission) && hasItsName(f) { // a handle for appending lacks the right
		return retryWhile(isMapped, func() error { return os.Truncate(f.Name(), size) })
	}
	return err
}

// hasItsName reports whether the name with which f was opened still leads to f.
func hasItsName(f *os.File) bool {
	opened, errOpened := f.Stat()
	named, errNamed := os.Stat(f.Name())
	return errOpened == nil && errNamed == nil && os.SameFile(opened, named)
}

// openDirForSync asks for a right to write, without which FlushFileBuffers fails. See [MS-FSA] 2.1.5.7 for its effect
// on a directory. The right to add a subdirectory is the one that ordinary users have even at the root of a drive.
func openDirForSync(dir string) (*os.File, error) {
	const addSubdirectory = syscall.FILE_APPEND_DATA
	request := openRequest{
		access:      addSubdirectory | syscall.SYNCHRONIZE,
		share:       shareAll,
		disposition: syscall.OPEN_EXISTING,
		flags:       syscall.FILE_FLAG_BACKUP_SEMANTICS,
	}
	return request.openWhenFree(dir)
}

func isDir(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.IsDir()
}

// leadsToFile reports whether dir or one of its parents is a file. Windows reports such a directory as missing.
func leadsToFile(dir string) bool {
	for {
		info, err := os.Stat(dir)
		if err == nil {
			return !info.IsDir()
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return false
		}
		dir = parent
	}
}
