package disk

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/bits"
)

// catalog is the set of files that the readable records of a MANIFEST list. Pebble exports no decoder, and its own
// stops at the first invalid record.
type catalog struct {
	tables   map[uint64]listedTable
	obsolete map[uint64]bool   // tables that were deleted
	blobs    map[uint64]uint64 // file numbers by ID; they differ once a file was rewritten
	gaps     bool              // a record before the last one is unreadable
}

type listedTable struct {
	smallest, largest []byte
	blobs             []uint64 // blob file IDs, indexed by the reference ID in the table's value handles
}

func readCatalog(manifest []byte) catalog {
	c := catalog{tables: map[uint64]listedTable{}, obsolete: map[uint64]bool{}, blobs: map[uint64]uint64{}}
	var record []byte
	skipped := false
	for len(manifest) > 0 {
		b := manifest[:min(len(manifest), manifestBlockBytes)]
		for manifest = manifest[len(b):]; len(b) >= chunkHeaderBytes; {
			if !validChunk(b, chunkBytes(b)) && (skipped || !correctChunk(b)) {
				b, record, skipped = b[1:], nil, true
				continue
			}
			kind, payload := b[6], b[chunkHeaderBytes:chunkBytes(b)]
			b, c.gaps, skipped = b[chunkBytes(b):], c.gaps || skipped, false
			if kind == chunkFull || kind == chunkFirst {
				record = []byte{}
			}
			if record == nil {
				continue
			}
			if record = append(record, payload...); kind == chunkFull || kind == chunkLast {
				c.gaps, record = !c.apply(record) || c.gaps, nil
			}
		}
	}
	return c
}

// correctChunk undoes a single flipped bit in the chunk at the start of b, and reports whether there was one.
func correctChunk(b []byte) bool {
	try := func(bit int) bool {
		if b[bit/8] ^= 1 << (bit % 8); validChunk(b, chunkBytes(b)) {
			return true
		}
		b[bit/8] ^= 1 << (bit % 8)
		return false
	}
	for bit := range 6 * 8 { // checksum and length
		if try(bit) {
			return true
		}
	}
	size := chunkBytes(b)
	if size > len(b) {
		return false
	}
	// A CRC is linear, so the difference of the checksums depends only on the bit's distance from the end.
	stored := bits.RotateLeft32(binary.LittleEndian.Uint32(b)-maskChecksum(0), 15)
	difference := stored ^ crc32.Checksum(b[6:size], castagnoli)
	for bit, effect := size*8-1, uint32(1); bit >= 6*8; bit-- {
		if effect = effect>>1 ^ effect&1*crc32.Castagnoli; effect == difference {
			return try(bit)
		}
	}
	return false
}

// The tags of a MANIFEST record, and of a table's optional fields, that a store can have.
const (
	tagComparer, tagLog, tagNextFile, tagSequence, tagPreviousLog = 1, 2, 3, 4, 9
	tagDeleteTable, tagTable, tagTableWithFields                  = 6, 100, 103
	tagBlob, tagDeleteBlob                                        = 107, 108
	fieldEnd, fieldCompact, fieldCreated, fieldBlobs              = 1, 2, 6, 69
)

func (c *catalog) apply(record []byte) bool {
	for r := (editReader{record, true}); r.ok; {
		if len(r.rest) == 0 {
			return true
		}
		switch tag := r.number(); tag {
		case tagComparer:
			r.bytes()
		case tagLog, tagNextFile, tagSequence, tagPreviousLog:
			r.skip(1)
		case tagDeleteTable:
			r.skip(1) // level
			c.obsolete[r.number()] = true
		case tagTable, tagTableWithFields:
			if number, t := r.table(tag == tagTableWithFields); r.ok {
				c.tables[number], c.obsolete[number] = t, false // a move to another level deletes and adds it
			}
		case tagBlob:
			id := r.number()
			c.blobs[id] = r.number()
			r.skip(3) // sizes and time
		case tagDeleteBlob:
			if id, number := r.number(), r.number(); c.blobs[id] == number {
				delete(c.blobs, id)
			}
		default:
			return false
		}
	}
	return false
}

type editReader struct {
	rest []byte
	ok   bool
}

func (r *editReader) number() (n uint64) {
	r.ok = r.ok && uvarint(&r.rest, &n)
	return n
}

func (r *editReader) skip(numbers int) {
	for range numbers {
		r.number()
	}
}

func (r *editReader) bytes() (b []byte) {
	n := r.number()
	if r.ok = r.ok && n <= uint64(len(r.rest)); r.ok {
		b, r.rest = r.rest[:n], r.rest[n:]
	}
	return b
}

// key reads a key without its sequence number.
func (r *editReader) key() []byte {
	b := r.bytes()
	return bytes.Clone(b[:max(0, len(b)-8)])
}

func (r *editReader) table(fields bool) (number uint64, t listedTable) {
	r.skip(1) // level
	number = r.number()
	r.skip(1) // size
	t.smallest, t.largest = r.key(), r.key()
	r.skip(2) // sequence numbers
	for fields && r.ok {
		switch r.number() {
		case fieldEnd:
			fields = false
		case fieldCompact, fieldCreated:
			r.bytes()
		case fieldBlobs:
			r.skip(1) // depth
			for n := r.number(); n > 0 && r.ok; n-- {
				t.blobs = append(t.blobs, r.number())
				r.skip(1) // size
			}
		default:
			r.ok = false
		}
	}
	return number, t
}
