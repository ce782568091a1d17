package disk

import (
	"encoding/binary"
	"hash/crc32"
	"io"
)

// Pebble's MANIFEST is the log of changes to the set of files. It consists of blocks of 32 KiB, and a record of one or
// more chunks, none of which crosses a block:
//
//	checksum 4 | length 2 | type 1 | payload
//
// Pebble treats any invalid chunk as a torn write, ignores all later records, and deletes the files that they added.
// But it fsyncs each record before it writes the next. So an invalid chunk that is followed by a record is corruption.
const (
	manifestPrefix     = "MANIFEST-"
	manifestBlockBytes = 32 << 10
	chunkHeaderBytes   = 7

	chunkFull, chunkFirst, chunkLast = 1, 2, 4 // 3 is in the middle of a record
)

// manifestScan is the result of scanManifest.
type manifestScan struct {
	records int   // complete ones, before the first invalid chunk
	end     int64 // offset after those records
	torn    bool  // an incomplete record follows
	corrupt bool  // and a crash cannot explain it
}

// scanManifest checks all chunks of a MANIFEST.
func scanManifest(file io.ReaderAt) (m manifestScan, err error) {
	buf, invalid := make([]byte, manifestBlockBytes), false
	for offset := int64(0); ; offset += manifestBlockBytes {
		n, err := file.ReadAt(buf, offset)
		if err != nil && err != io.EOF {
			return m, err
		}
		block, at := buf[:n], 0
		for !invalid && at < n && manifestBlockBytes-at >= chunkHeaderBytes { // less is padding
			size := chunkBytes(block[at:])
			if invalid = !validChunk(block[at:], size); invalid {
				m.corrupt = hasFlippedLength(block[at:])
			} else if kind := block[at+6]; kind == chunkFull || kind == chunkLast {
				m.records, m.end = m.records+1, offset+int64(at+size)
			}
			m.torn = m.end < offset+int64(at+size)
			at += size // past an invalid chunk, too: its payload has keys, and a key may look like a record
		}
		for ; invalid && !m.corrupt && at+chunkHeaderBytes < n; at++ {
			kind := block[at+6]
			m.corrupt = (kind == chunkFull || kind == chunkFirst) && validChunk(block[at:], chunkBytes(block[at:]))
		}
		if m.corrupt || n < manifestBlockBytes {
			return m, nil
		}
	}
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

// maskChecksum returns a CRC as Pebble stores it.
func maskChecksum(sum uint32) uint32 { return (sum>>15 | sum<<17) + 0xa282ead8 }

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
