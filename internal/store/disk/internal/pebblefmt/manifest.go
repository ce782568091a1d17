package pebblefmt

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"time"
)

// Pebble's MANIFEST is the log of changes to the set of files. It consists of blocks of 32 KiB, and a record of one or
// more chunks, none of which crosses a block:
//
//	checksum 4 | length 2 | type 1 | payload
//
// Pebble treats any invalid chunk as a torn write, ignores all later records, and deletes the files that they added.
// But it fsyncs each record before it writes the next. So an invalid chunk that is followed by a record is corruption.
const (
	ManifestBlockBytes = 32 << 10
	chunkHeaderBytes   = 7

	chunkFull, chunkFirst, chunkLast = 1, 2, 4 // 3 is in the middle of a record
)

// ManifestScan is the result of ScanManifest.
type ManifestScan struct {
	Records int   // complete ones, before the first invalid chunk
	End     int64 // offset after those records
	Torn    bool  // an incomplete record follows
	Corrupt bool  // and a crash cannot explain it
}

// ScanManifest checks all chunks of a MANIFEST. The file may start at any multiple of ManifestBlockBytes in it. An
// intact chunk of an unknown type is ErrUnsupported.
func ScanManifest(file io.ReaderAt) (m ManifestScan, err error) {
	buf, invalid := make([]byte, ManifestBlockBytes), false
	for offset := int64(0); ; offset += ManifestBlockBytes {
		n, err := file.ReadAt(buf, offset)
		if err != nil && err != io.EOF {
			return m, err
		}
		block, at := buf[:n], 0
		for !invalid && at < n && ManifestBlockBytes-at >= chunkHeaderBytes { // less is padding
			size := chunkBytes(block[at:])
			if invalid = !validChunk(block[at:], size); invalid {
				m.Corrupt = hasFlippedLength(block[at:])
			} else if kind := block[at+6]; kind < chunkFull || kind > chunkLast {
				return m, errChunkType(kind)
			} else if kind == chunkFull || kind == chunkLast {
				m.Records, m.End = m.Records+1, offset+int64(at+size)
			}
			m.Torn = m.End < offset+int64(at+size)
			at += size // past an invalid chunk, too: its payload has keys, and a key may look like a record
		}
		for ; invalid && !m.Corrupt && at+chunkHeaderBytes < n; at++ {
			kind := block[at+6]
			m.Corrupt = (kind == chunkFull || kind == chunkFirst) && validChunk(block[at:], chunkBytes(block[at:]))
		}
		if m.Corrupt || n < ManifestBlockBytes {
			return m, nil
		}
	}
}

func errChunkType(kind byte) error {
	return Unsupported("MANIFEST chunks", fmt.Errorf("a chunk has the type %d", kind))
}

// chunkBytes is the size that the chunk at the start of b claims to have.
func chunkBytes(b []byte) int {
	if len(b) < chunkHeaderBytes {
		return chunkHeaderBytes
	}
	return chunkHeaderBytes + int(binary.LittleEndian.Uint16(b[4:]))
}

// validChunk reports whether b starts with a chunk of the given size. The checksum covers its type and payload.
func validChunk(b []byte, size int) bool {
	if size > len(b) {
		return false
	}
	return binary.LittleEndian.Uint32(b) == maskChecksum(crc32.Checksum(b[6:size], castagnoli))
}

// hasFlippedLength reports whether a chunk is invalid only because of one flipped bit in its length. A length that is
// too large would hide the records after it.
func hasFlippedLength(b []byte) bool {
	for bit := range 16 {
		if validChunk(b, chunkHeaderBytes+((chunkBytes(b)-chunkHeaderBytes)^1<<bit)) {
			return true
		}
	}
	return false
}

// ChunkEnds returns the offset after each chunk of a MANIFEST, and its length as the last. It verifies nothing.
func ChunkEnds(manifest []byte) (ends []int) {
	for at := 0; at+chunkHeaderBytes <= len(manifest); {
		at += chunkBytes(manifest[at:])
		if padding := ManifestBlockBytes - at%ManifestBlockBytes; padding < chunkHeaderBytes {
			at += padding
		}
		if at < len(manifest) {
			ends = append(ends, at)
		}
	}
	return append(ends, len(manifest))
}

// FixedTime is in Unix seconds. Its varint is as long as that of the current time.
const FixedTime = 1_000_000_000

// FixTimes replaces the creation times of files in the chunks at the start of b with FixedTime, for deterministic
// runs. They are varints of 5 bytes, and other data is very unlikely to decode to a time between from and to.
func FixTimes(b []byte, from, to time.Time) {
	for validChunk(b, chunkBytes(b)) { // padding ends it
		end := chunkBytes(b)
		payload := b[chunkHeaderBytes:end]
		for i := range payload {
			if x, n := binary.Uvarint(payload[i:]); n == 5 && int64(x) >= from.Unix() && int64(x) <= to.Unix() {
				binary.PutUvarint(payload[i:], FixedTime)
			}
		}
		binary.LittleEndian.PutUint32(b, maskChecksum(crc32.Checksum(b[6:end], castagnoli)))
		b = b[end:]
	}
}
