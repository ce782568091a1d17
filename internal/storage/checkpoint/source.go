package checkpoint

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
)

// IDBytes is the length of the ID at the start of each chunk.
const IDBytes = 8

// Source is the stream of a checkpoint. Any number of transfers can read it, from any offset. One goroutine at a time
// uses it.
type Source struct {
	Checkpoint
	header   []byte
	id       uint64
	files    []File
	offsets  []int64
	verified []bool

	open     Content // the file that was read last, or nil
	openFile int
}

// NewSource returns the stream of c, which it owns unless it fails. It sets the files of the header.
func NewSource(h Header, c Checkpoint) (*Source, error) {
	h.Files = c.Files()
	header := h.encode()
	if _, err := decodeHeader(header); err != nil { // every receiver would reject it
		return nil, fmt.Errorf("checkpoint: %w", err)
	}
	return &Source{
		Checkpoint: c, header: header, id: idOf(header), files: h.Files, offsets: h.offsets(len(header)),
		verified: make([]bool, len(h.Files)),
	}, nil
}

// Size is the length of the stream.
func (s *Source) Size() int64 { return s.offsets[len(s.files)] }

// HeaderSize is the offset of the first file in the stream.
func (s *Source) HeaderSize() int64 { return int64(len(s.header)) }

// AppendChunk appends the ID, and then n bytes of the stream from an offset on.
func (s *Source) AppendChunk(b []byte, offset int64, n int) ([]byte, error) {
	b = slices.Grow(binary.LittleEndian.AppendUint64(b, s.id), n)
	for rest := b[len(b) : len(b)+n]; len(rest) > 0; {
		read, err := s.read(rest, offset)
		if err != nil {
			return b, err
		}
		rest, offset = rest[read:], offset+int64(read)
	}
	return b[:len(b)+n], nil
}

// read fills b, up to the end of the header or the file at the offset.
func (s *Source) read(b []byte, offset int64) (n int, err error) {
	if offset < int64(len(s.header)) {
		return copy(b, s.header[offset:]), nil
	}
	i := s.fileAt(offset)
	if s.open == nil || s.openFile != i {
		s.closeFile()
		if s.open, err = s.Open(s.files[i]); err != nil {
			return 0, err
		}
		s.openFile = i
	}
	b = b[:min(int64(len(b)), s.offsets[i+1]-offset)]
	if n, err = s.open.ReadAt(b, offset-s.offsets[i]); n == len(b) {
		return n, nil
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, fmt.Errorf("checkpoint: read %s: %w", s.files[i].Name, err)
}

// fileAt returns the first file that ends after an offset.
func (s *Source) fileAt(offset int64) int {
	return sort.Search(len(s.files), func(i int) bool { return s.offsets[i+1] > offset })
}

// VerifyRange verifies the files that have bytes in [from, to), except those that it has verified before.
func (s *Source) VerifyRange(from, to int64) error {
	for i := s.fileAt(from); i < len(s.files) && s.offsets[i] < to; i++ {
		if s.verified[i] {
			continue
		}
		if err := s.Verify(s.files[i]); err != nil {
			return err
		}
		s.verified[i] = true
	}
	return nil
}

// Close closes the checkpoint.
func (s *Source) Close() {
	s.closeFile()
	s.Checkpoint.Close()
}

func (s *Source) closeFile() {
	if s.open != nil {
		s.open.Close()
		s.open = nil
	}
}
