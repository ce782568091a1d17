package disk

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"strings"

	"github.com/cockroachdb/pebble/v2/sstable/blob"
	sstblock "github.com/cockroachdb/pebble/v2/sstable/block"
	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/base/oserr"
)

// checkingFS finds corruption in tables before Pebble does. Pebble panics on a blob file that is missing or has a
// corrupt footer. After a checksum mismatch it searches for the flipped bit, which takes 19 s in a block of 1 MB.
type checkingFS struct {
	pebblevfs.FS
	report  func(error)
	rewrite *blobRewrite
}

// footerBytes exceeds the size of the footer of a table or a blob file.
const footerBytes = 128

func (c checkingFS) Unwrap() pebblevfs.FS { return c.FS }

func (c checkingFS) Open(name string, opts ...pebblevfs.OpenOption) (pebblevfs.File, error) {
	file, err := c.FS.Open(name, opts...)
	if !isTable(name) {
		return file, err
	}
	if err == nil {
		f := &checkedFile{File: file, name: name, report: c.report, rewrite: c.rewrite}
		if err = f.readFooter(); err == nil {
			return f, nil
		}
		file.Close()
	}
	err = readError(name, err)
	c.report(err)
	return nil, err
}

// readError classifies a failed read as corruption if it means that the data is lost. Other errors, such as running out
// of file descriptors, are returned unchanged.
func readError(name string, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &corruptionError{name, "it is missing"}
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return &corruptionError{name, "it is truncated"}
	case oserr.IsDataLoss(err):
		return mediaError{&corruptionError{name, err.Error()}, err}
	}
	return err
}

// checkedFile is a table that Pebble reads. Its size and footer are cached, so that Pebble gets what was verified.
type checkedFile struct {
	pebblevfs.File
	name    string
	report  func(error)
	rewrite *blobRewrite
	info    pebblevfs.FileInfo
	footer  []byte
}

func (f *checkedFile) readFooter() (err error) {
	if f.info, err = f.File.Stat(); err != nil {
		return err
	}
	size := f.info.Size()
	f.footer = make([]byte, min(size, footerBytes))
	if n, err := f.File.ReadAt(f.footer, size-int64(len(f.footer))); n < len(f.footer) {
		return err
	}
	if strings.HasSuffix(f.name, blobSuffix) {
		if _, err := blob.NewFileReader(context.Background(), readable{f, size}, blob.FileReaderOptions{}); err != nil {
			return &corruptionError{f.name, firstLine{err}.Error()}
		}
	}
	return nil
}

func (f *checkedFile) Stat() (pebblevfs.FileInfo, error) { return f.info, nil }

// ReadAt relies on Pebble reading either the footer, or exactly one block with its trailer.
func (f *checkedFile) ReadAt(b []byte, offset int64) (int, error) {
	if offset+int64(len(b)) == f.info.Size() && len(b) <= len(f.footer) {
		return copy(b, f.footer[len(f.footer)-len(b):]), nil
	}
	n, err := f.File.ReadAt(b, offset)
	switch {
	case n < len(b):
		err = readError(f.name, err)
	//mutant:false disk-block-checksum-ignored
	case !validBlock(b):
		err = &corruptionError{f.name, fmt.Sprintf("checksum mismatch in the block at offset %d", offset)}
	default:
		return n, nil
	}
	f.report(err)
	if f.rewrite.readCopy(f.name, b, offset) {
		return len(b), nil
	}
	return 0, err
}

// validBlock reports whether b is a block with its trailer, and matches its checksum.
func validBlock(b []byte) bool {
	n := len(b) - 4
	return len(b) >= sstblock.TrailerLen &&
		binary.LittleEndian.Uint32(b[n:]) == maskChecksum(crc32.Checksum(b[:n], castagnoli))
}
