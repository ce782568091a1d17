package snapshot

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/internal/storage/badsector"
	"github.com/balsa-raft/balsa/vfs"
)

// scan reads a snapshot file sequentially and verifies every byte. It is not safe for concurrent use.
type scan struct {
	file      io.ReaderAt
	name      string // for errors
	header    []byte // expected header
	size      int64  // expected size of the complete file
	available int64  // bytes in the file so far

	gzipHeader []byte // replaces header if the file has it: a Receiver is not told whether a snapshot is compressed

	// Invariant: everything below offset is verified, and the following fields are derived from it. Invalid data
	// changes none of them.
	offset  int64
	crc     uint32 // checksum of the block or header that ends at offset
	sum     uint32 // IEEE checksum of all bytes before offset
	content int64
	short   bool // the last block was short, so no block may follow
	ended   bool // the trailer was read

	buf []byte // reused
}

// errNeedMore is returned by next if the bytes that it needs have not been received yet.
var errNeedMore = errors.New("more bytes needed")

// next verifies the next header, block or trailer. For a block it returns the content, which is valid until the
// following call. It returns io.EOF only after a valid trailer.
func (s *scan) next() ([]byte, error) {
	switch {
	case s.ended:
		return nil, io.EOF
	case s.offset == 0:
		return nil, s.readHeader()
	}
	b, err := s.read(blockHeaderBytes + blockBytes)
	if err != nil {
		return nil, err
	}
	if len(b) < blockHeaderBytes {
		return nil, s.corrupt("the file ends without a trailer")
	}
	if n := binary.LittleEndian.Uint32(b); n > 0 {
		return s.block(b, n)
	}
	return nil, s.trailer(b)
}

// read returns the next n bytes, or fewer at the end of the file.
func (s *scan) read(n int64) ([]byte, error) {
	must.Be2(s.available <= s.size, "available bytes do not exceed the file size: %d <= %d", s.available, s.size)
	n = min(n, s.size-s.offset)
	if n > s.available-s.offset {
		return nil, errNeedMore
	}
	if int64(cap(s.buf)) < n {
		s.buf = make([]byte, n)
	}
	b := s.buf[:n]
	err := readFull(s.file, b, s.offset)
	if errors.Is(err, ErrCorrupt) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("snapshot: read %s: %w", s.name, err)
	}
	return b, nil
}

func (s *scan) readHeader() error {
	b, err := s.read(headerStartBytes)
	if err != nil {
		return err
	}
	n, err := headerLength(b)
	if err != nil {
		return s.corrupt(err.Error())
	}
	if b, err = s.read(n); err != nil {
		return err
	}
	if int64(len(b)) < n {
		return s.corrupt("the file is truncated in its header")
	}
	m, clusterID, err := parseHeader(b)
	switch {
	case errors.Is(err, ErrUnsupported):
		return fmt.Errorf("snapshot: %s: %w", s.name, err)
	case err != nil:
		return s.corrupt(err.Error())
	case bytes.Equal(b, s.gzipHeader):
		s.header = s.gzipHeader
	case !bytes.Equal(b, s.header):
		return s.corrupt(fmt.Sprintf("the header belongs to another snapshot: %v of cluster %x", m, clusterID))
	}
	s.crc = headerCRC(b)
	s.advance(b)
	return nil
}

func (s *scan) block(b []byte, n uint32) ([]byte, error) {
	if s.short || int64(n) > int64(len(b)-blockHeaderBytes) {
		return nil, s.corrupt(fmt.Sprintf("invalid block length of %d bytes", n))
	}
	b = b[:blockHeaderBytes+n]
	crc := blockCRC(b, s.crc)
	//mutant:false snapshot-checksum-ignored
	if crc != binary.LittleEndian.Uint32(b[4:]) {
		return nil, s.corrupt("block checksum mismatch")
	}
	s.crc = crc
	s.content += int64(n)
	s.short = n < blockBytes
	s.advance(b)
	return b[blockHeaderBytes:], nil
}

func (s *scan) trailer(b []byte) error {
	if len(b) != trailerBytes {
		return s.corrupt(fmt.Sprintf("found %d bytes after the last block; a trailer has %d", len(b), trailerBytes))
	}
	tr, ok := parseTrailer(b, headerCRC(s.header))
	switch sum := crc32.Update(s.sum, crc32.IEEETable, b[:trailerSumOffset]); {
	case !ok:
		return s.corrupt("trailer checksum mismatch")
	case tr.content != s.content:
		return s.corrupt(fmt.Sprintf("the blocks have %d bytes of content, the trailer says %d", s.content, tr.content))
	case tr.sum != sum:
		return s.corrupt("file checksum mismatch")
	}
	s.ended = true
	s.advance(b)
	return io.EOF
}

// advance moves past b, which has been verified.
func (s *scan) advance(b []byte) {
	s.sum = crc32.Update(s.sum, crc32.IEEETable, b)
	s.offset += int64(len(b))
}

func (s *scan) corrupt(reason string) error {
	return &CorruptError{File: s.name, Offset: s.offset, Reason: reason}
}

// run verifies all available bytes. It returns nil if the snapshot is complete, and errNeedMore if it is valid so far.
// interrupted is called before each block; it may be nil.
func (s *scan) run(interrupted func() error) error {
	for {
		if interrupted != nil {
			if err := interrupted(); err != nil {
				return err
			}
		}
		if _, err := s.next(); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// sectorReader reads a file of the store. It returns a *CorruptError for a bad sector.
type sectorReader struct {
	fs   vfs.FS
	name string
	file io.ReaderAt
}

func (r sectorReader) ReadAt(b []byte, offset int64) (int, error) {
	n, err := r.file.ReadAt(b, offset)
	if badsector.Confirm(r.fs, r.name, b, offset, err) {
		return 0, &CorruptError{File: r.name, Offset: offset, Reason: err.Error()}
	}
	return n, err
}

// readFull fills b. A file that is shorter than its reported size counts as an I/O error, not as corruption.
func readFull(file io.ReaderAt, b []byte, offset int64) error {
	n, err := file.ReadAt(b, offset)
	switch {
	case n == len(b):
		return nil
	case err == io.EOF:
		return io.ErrUnexpectedEOF
	}
	return err
}
