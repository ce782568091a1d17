package pebblefmt

import (
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
)

// CheckedFile verifies what Pebble reads from a table or a blob file, to find corruption before Pebble does. Pebble
// panics on a blob file with a corrupt footer. After a checksum mismatch it searches for the flipped bit, which takes
// 19 s in a block of 1 MB.
//
// Pebble reads either the footer, or exactly one block with its trailer, so each read can be verified by itself. A read
// that does not match its last four bytes is corrupt only if the file's index lists it as a block. Otherwise this
// Pebble reads in another pattern, and its own verification is the only one for the file.
type CheckedFile struct {
	decoder     *Decoder
	name        string
	file        File
	footer      []byte // cached, so that Pebble gets what was verified
	isUnchecked atomic.Bool
}

// NewCheckedFile reads the footer of a file. Its errors are those of Verify.
func (d *Decoder) NewCheckedFile(name string, file File) (*CheckedFile, error) {
	f := &CheckedFile{decoder: d, name: name, file: file, footer: make([]byte, min(file.Size, footerBytesMax))}
	if n, err := file.ReadAt(f.footer, file.Size-int64(len(f.footer))); n < len(f.footer) {
		return nil, err
	}
	if strings.HasSuffix(name, BlobSuffix) {
		if _, err := readBlobFooter(File{f, file.Size}); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// ReadAt implements io.ReaderAt. It returns io.EOF only for a read beyond the size that the file had when it was
// opened. If the file has become shorter, it returns io.ErrUnexpectedEOF.
func (f *CheckedFile) ReadAt(b []byte, offset int64) (int, error) {
	end := offset + int64(len(b))
	if end == f.file.Size && len(b) <= len(f.footer) {
		return copy(b, f.footer[len(f.footer)-len(b):]), nil
	}
	n, err := f.file.ReadAt(b, offset)
	switch {
	case n < len(b) && err == io.EOF && end <= f.file.Size:
		return 0, io.ErrUnexpectedEOF
	case n < len(b):
		return n, err
	//mutant:false 1 disk-block-checksum-ignored
	case !validBlock(b) && !f.isUnchecked.Load():
		if err := f.explainMismatch(offset, len(b)); err != nil {
			return 0, err
		}
	}
	return n, nil
}

// explainMismatch returns nil if a read without a valid checksum was not that of a block.
func (f *CheckedFile) explainMismatch(offset int64, length int) error {
	blocks, err := f.decoder.blocks(f.name, f.file)
	isBlock := func(h Block) bool { return h.Offset == uint64(offset) && h.Length+trailerBytes == uint64(length) }
	switch {
	case errors.As(err, new(*InvalidError)), slices.ContainsFunc(blocks, isBlock):
		return errMismatch(uint64(offset))
	case err == io.EOF:
		return io.ErrUnexpectedEOF
	case err != nil && !errors.Is(err, ErrUnsupported):
		return err
	}
	f.isUnchecked.Store(true) // or each read would read the index
	return nil
}
