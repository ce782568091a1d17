package importer

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"math"

	"github.com/hashicorp/raft"
)

// A raft-wal segment, in little-endian words of 8 bytes:
//
//	segment = header(32) batch* zeros
//	batch   = entry* index? commit
//	entry   = u32(1) u32(length) payload padding
//	index   = u32(2) u32(length) offsets padding
//	commit  = u32(3) u32(CRC-32C of all bytes since the previous commit, or the start of the file)
//	payload = uvarint(Index) uvarint(Term) uvarint(Type) bytes(Data) bytes(Extensions) AppendedAt
const (
	segmentHeaderBytes = 32
	wordBytes          = 8

	frameEntry  = 1
	frameIndex  = 2
	frameCommit = 3

	// entryBytesMax is raft-wal's own limit. A larger entry is rejected as corrupt.
	entryBytesMax = 64 << 20
)

var errInvalidEntry = errors.New("invalid encoding")

// peekWord returns the two halves of the next word.
func peekWord(r *bufio.Reader) (kind, value uint32, err error) {
	b, err := r.Peek(wordBytes)
	if err != nil {
		return 0, 0, err
	}
	return binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:]), nil
}

func padded(length uint32) int64 { return (int64(length) + wordBytes - 1) &^ (wordBytes - 1) }

// prefix is the size of a prefix of a segment.
type prefix struct {
	entries uint64
	bytes   int64
}

// validBatches returns the longest prefix that consists of whole batches with valid checksums.
func validBatches(r *bufio.Reader) (valid prefix, err error) {
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	var read prefix
	for unread := int64(segmentHeaderBytes); ; {
		if _, err := io.CopyN(sum, r, unread); err != nil {
			return valid, ignoreEOF(err)
		}
		read.bytes += unread
		kind, value, err := peekWord(r)
		unread = wordBytes + padded(value)
		switch {
		case kind == frameEntry:
			read.entries++
		case kind == frameIndex:
		case kind == frameCommit && value == sum.Sum32():
			r.Discard(wordBytes)
			sum.Reset()
			read.bytes += wordBytes
			valid, unread = read, 0
		default:
			return valid, ignoreEOF(err)
		}
	}
}

// remainder describes what follows the valid batches.
type remainder struct {
	written bool  // it is not all zeros
	commits int   // words that look like a commit frame
	end     int64 // the offset after the last whole word
}

func scanRemainder(f io.ReaderAt, offset int64) (remainder, error) {
	r := bufio.NewReaderSize(io.NewSectionReader(f, offset, math.MaxInt64-offset), 64<<10)
	for rest := (remainder{end: offset}); ; rest.end += wordBytes {
		kind, value, err := peekWord(r)
		if err != nil {
			return rest, ignoreEOF(err)
		}
		r.Discard(wordBytes)
		rest.written = rest.written || kind|value != 0
		// Without the second condition, a segment ID of 3 in the header would count.
		if kind == frameCommit && value != 0 {
			rest.commits++
		}
	}
}

func ignoreEOF(err error) error {
	if err == io.EOF {
		return nil
	}
	return err
}

// readEntry decodes the next entry frame.
func readEntry(r *bufio.Reader) (*raft.Log, error) {
	for {
		kind, length, err := peekWord(r)
		if err != nil {
			return nil, err
		}
		r.Discard(wordBytes)
		if kind == frameCommit {
			continue
		}
		if kind != frameEntry || length > entryBytesMax {
			return nil, errInvalidEntry
		}
		payload := make([]byte, padded(length))
		if _, err := io.ReadFull(r, payload); err != nil {
			return nil, err
		}
		return decodeEntry(payload[:length])
	}
}

func decodeEntry(b []byte) (*raft.Log, error) {
	e := new(raft.Log)
	var kind uint64
	for _, field := range []*uint64{&e.Index, &e.Term, &kind} {
		value, n := binary.Uvarint(b)
		if n <= 0 {
			return nil, errInvalidEntry
		}
		*field, b = value, b[n:]
	}
	e.Type = raft.LogType(kind)
	for _, field := range []*[]byte{&e.Data, &e.Extensions} {
		length, n := binary.Uvarint(b)
		if n <= 0 || length > uint64(len(b)-n) {
			return nil, errInvalidEntry
		}
		if b = b[n:]; length > 0 {
			*field, b = b[:length:length], b[length:]
		}
	}
	return e, e.AppendedAt.UnmarshalBinary(b)
}
