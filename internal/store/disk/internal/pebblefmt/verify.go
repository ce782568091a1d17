package pebblefmt

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// Verify checks the name of a file, and the checksums of all its content. It decompresses only indexes.
//
// It returns an InvalidError for a corrupt file, the error of a read that fails, and ErrUnsupported if it cannot check
// the whole file.
func (d *Decoder) Verify(name string, file File) error {
	if err := CheckName(name); err != nil {
		return err
	}
	switch {
	case IsTable(name):
		blocks, err := d.blocks(name, file)
		if err == nil {
			err = verifyBlocks(file, blocks)
		}
		if err == nil {
			err = checkCoverage(blocks, file.Size)
		}
		return err
	case IsManifest(name):
		scan, err := ScanManifest(file)
		if err == nil && (scan.Torn || scan.Corrupt || scan.Records == 0) {
			err = invalid("no valid record at offset %d", scan.End)
		}
		return err
	case file.Size > 0:
		return invalid("the marker is not empty")
	}
	return nil
}

// checkCoverage returns an error unless the blocks fill a file up to its footer. Otherwise a kind of block that
// Decoder.blocks does not know would count as verified.
func checkCoverage(blocks []Block, size int64) error {
	end := uint64(0)
	for _, h := range blocks {
		if h.Offset != end {
			break
		}
		end += h.Length + trailerBytes
	}
	if last := len(blocks) - 1; last < 0 || blocks[last].Offset >= end || uint64(size)-end > footerBytesMax {
		return Unsupported("blocks", fmt.Errorf("no known block starts at offset %d of %d", end, size))
	}
	return nil
}

// VerifyBytes is how much of a file Verify reads at a time, whatever the size of its blocks.
const VerifyBytes = 128 << 10

// verifyBlocks checks the checksums of blocks, which are in ascending order.
func verifyBlocks(file File, blocks []Block) error {
	w := window{file: file, buf: make([]byte, 0, min(VerifyBytes, file.Size))}
	for _, h := range blocks {
		size := uint64(file.Size)
		if h.Offset > size || h.Length > size || h.Offset+h.Length+trailerBytes > size {
			return invalid("the block at offset %d is beyond the end of the file", h.Offset)
		}
		sum, at, end := uint32(0), int64(h.Offset), int64(h.Offset+h.Length+1)
		for at < end {
			b, err := w.from(at, 1)
			if err != nil {
				return err
			}
			b = b[:min(int64(len(b)), end-at)]
			sum, at = crc32.Update(sum, castagnoli, b), at+int64(len(b))
		}
		b, err := w.from(end, 4)
		if err != nil {
			return err
		}
		//mutant:false disk-checkpoint-checksum-ignored
		if binary.LittleEndian.Uint32(b) != maskChecksum(sum) {
			return errMismatch(h.Offset)
		}
	}
	return nil
}

// window is a read buffer.
type window struct {
	file   File
	offset int64 // of buf
	buf    []byte
}

// from returns at least n bytes, starting at offset. They must be within the file.
func (w *window) from(offset, n int64) ([]byte, error) {
	if offset < w.offset || offset+n > w.offset+int64(len(w.buf)) {
		w.offset, w.buf = offset, w.buf[:min(int64(cap(w.buf)), w.file.Size-offset)]
		if n, err := w.file.ReadAt(w.buf, offset); n < len(w.buf) {
			return nil, err
		}
	}
	return w.buf[offset-w.offset:], nil
}
