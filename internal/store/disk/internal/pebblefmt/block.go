package pebblefmt

import (
	"context"
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/cockroachdb/pebble/v2/objstorage"
	sstblock "github.com/cockroachdb/pebble/v2/sstable/block"
)

// A table or a blob file is a sequence of blocks without gaps, and then a footer, which locates the index of the
// blocks. Each block is followed by a trailer:
//
//	payload | compression 1 | checksum 4
//
// The checksum is a masked CRC-32C of the payload and the compression byte.

// Block is the offset of a block in its file, and the length of its payload.
type Block = sstblock.Handle

const (
	trailerBytes = 1 + 4
	// footerBytesMax exceeds the size of the footer of a table or a blob file.
	footerBytesMax = 128
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// maskChecksum returns a CRC as Pebble stores it.
func maskChecksum(sum uint32) uint32 { return (sum>>15 | sum<<17) + 0xa282ead8 }

// validBlock reports whether b is a block with its trailer, and matches its checksum.
func validBlock(b []byte) bool {
	n := len(b) - 4
	return len(b) >= trailerBytes &&
		binary.LittleEndian.Uint32(b[n:]) == maskChecksum(crc32.Checksum(b[:n], castagnoli))
}

func errMismatch(offset uint64) error {
	return invalid("checksum mismatch in the block at offset %d", offset)
}

// File is the content of a table or a blob file.
type File struct {
	io.ReaderAt
	Size int64
}

// readBlock returns a verified, decompressed block. One that is intact and cannot be decompressed is ErrUnsupported.
func readBlock(file File, h Block) (b []byte, err error) {
	if h.Length > uint64(file.Size) {
		return nil, io.ErrUnexpectedEOF
	}
	raw := make([]byte, h.Length+trailerBytes)
	if n, err := file.ReadAt(raw, int64(h.Offset)); n < len(raw) {
		return nil, err
	}
	if !validBlock(raw) {
		return nil, errMismatch(h.Offset)
	}
	compression, raw := sstblock.CompressionIndicator(raw[h.Length]), raw[:h.Length]
	err = catchPanic(func() error {
		n, err := sstblock.DecompressedLen(compression, raw)
		if err != nil {
			return err
		}
		b = make([]byte, n, n+16) // a smaller allocation may not be aligned
		return sstblock.DecompressInto(compression, raw, b)
	})
	if err != nil {
		return nil, Unsupported("blocks", err)
	}
	return b, nil
}

// readable is a File for Pebble's readers. It leaves the file open.
type readable struct {
	File
	err error // of the first read that has failed, which says nothing about the content
}

func (r *readable) ReadAt(_ context.Context, b []byte, offset int64) error {
	if offset < 0 || offset > r.File.Size-int64(len(b)) {
		return invalid("the block at offset %d is beyond the end of the file", uint64(offset))
	}
	n, err := r.File.ReadAt(b, offset)
	if n == len(b) {
		return nil
	}
	if r.err == nil {
		r.err = err
	}
	return err
}

func (r *readable) Close() error { return nil }
func (r *readable) Size() int64  { return r.File.Size }

func (r *readable) NewReadHandle(objstorage.ReadBeforeSize) objstorage.ReadHandle {
	h := objstorage.MakeNoopReadHandle(r)
	return &h
}

// read calls one of Pebble's readers. Its error or panic is an InvalidError, unless the file could not be read.
func read(file File, do func(*readable) error) error {
	r := &readable{File: file}
	switch err := catchPanic(func() error { return do(r) }); {
	case r.err != nil:
		return r.err
	case err != nil:
		return invalid("%s", firstLine(err))
	}
	return nil
}
