package disk

import (
	"errors"
	"io"
	"io/fs"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
)

// checkingFS verifies each read of a table or a blob file, and reports corruption before Pebble sees it: see
// pebblefmt.CheckedFile. It also keeps fs.ErrNotExist from Pebble, which would panic on a missing blob file.
type checkingFS struct {
	pebblevfs.FS
	report  func(error)
	rewrite *blobRewrite
}

func (c checkingFS) Unwrap() pebblevfs.FS { return c.FS }

func (c checkingFS) Open(name string, opts ...pebblevfs.OpenOption) (pebblevfs.File, error) {
	file, err := c.FS.Open(name, opts...)
	if !pebblefmt.IsTable(name) {
		return file, err
	}
	if err == nil {
		f := &checkedFile{File: file, name: name, report: c.report, rewrite: c.rewrite}
		if err = f.init(); err == nil {
			return f, nil
		}
		file.Close()
	}
	err = readError(name, err)
	c.report(err)
	return nil, err
}

// readError classifies a failed read or verification as corruption if it means that the data is lost. Other errors,
// such as ErrUnsupportedPebble or running out of file descriptors, are returned unchanged.
func readError(name string, err error) error {
	switch {
	case errors.As(err, new(*pebblefmt.InvalidError)):
		return &corruptionError{name, err.Error()}
	case errors.Is(err, fs.ErrNotExist):
		return &corruptionError{name, "it is missing"}
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return &corruptionError{name, "it is truncated"}
	case oserr.IsDataLoss(err):
		return mediaError{&corruptionError{name, err.Error()}, err}
	}
	return err
}

// checkedFile is a table or a blob file that Pebble reads. Its size is cached, so that Pebble gets what was verified.
type checkedFile struct {
	pebblevfs.File
	name    string
	report  func(error)
	rewrite *blobRewrite
	info    pebblevfs.FileInfo
	checked *pebblefmt.CheckedFile
}

func (f *checkedFile) init() (err error) {
	if f.info, err = f.File.Stat(); err != nil {
		return err
	}
	f.checked, err = decoder().NewCheckedFile(f.name, pebblefmt.File{ReaderAt: f.File, Size: f.info.Size()})
	return err
}

func (f *checkedFile) Stat() (pebblevfs.FileInfo, error) { return f.info, nil }

func (f *checkedFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.checked.ReadAt(b, offset)
	if err == nil || err == io.EOF { // a read beyond the end says nothing against the file
		return n, err
	}
	err = readError(f.name, err)
	f.report(err)
	if f.rewrite.readCopy(f.name, b, offset) {
		return len(b), nil
	}
	return 0, err
}
