package pebblefmt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math/bits"
	"slices"
)

// Catalog is the set of files that the readable records of a MANIFEST list. Pebble exports no decoder, and its own
// stops at the first invalid record.
type Catalog struct {
	Tables   map[uint64]Table  // all that were ever added, by number
	Obsolete map[uint64]bool   // for each table that a record names, whether it was deleted
	Blobs    map[uint64]uint64 // file numbers by ID; they differ once a file was rewritten

	HasGaps      bool // a record before the last one is unreadable
	WasCorrected bool // a flipped bit was corrected
}

// Table is what a MANIFEST has about a table.
type Table struct {
	Smallest, Largest []byte
	Blobs             []uint64 // blob file IDs, indexed by ValueHandle.Reference
}

func newCatalog() Catalog {
	return Catalog{Tables: map[uint64]Table{}, Obsolete: map[uint64]bool{}, Blobs: map[uint64]uint64{}}
}

// ReadCatalog decodes a MANIFEST. It corrects single flipped bits in place, and skips other corruption.
//
// Its only error is ErrUnsupported, for an intact record that it cannot decode. After corruption such a record only
// counts as a gap, because it may be a part of a key that looks like a chunk.
func ReadCatalog(manifest []byte) (Catalog, error) {
	c := newCatalog()
	var record []byte
	skipped := false
	for len(manifest) > 0 {
		b := manifest[:min(len(manifest), ManifestBlockBytes)]
		for manifest = manifest[len(b):]; len(b) >= chunkHeaderBytes; {
			if !validChunk(b, chunkBytes(b)) {
				if skipped || !correctChunk(b) {
					b, record, skipped = b[1:], nil, true
					continue
				}
				c.WasCorrected = true
			}
			kind, payload := b[6], b[chunkHeaderBytes:chunkBytes(b)]
			b, c.HasGaps, skipped = b[chunkBytes(b):], c.HasGaps || skipped, false
			if (kind < chunkFull || kind > chunkLast) && !c.HasGaps {
				return Catalog{}, errChunkType(kind)
			}
			if kind == chunkFull || kind == chunkFirst {
				record = []byte{}
			}
			if record == nil {
				continue
			}
			if record = append(record, payload...); kind == chunkFull || kind == chunkLast {
				if !c.apply(record) && !c.HasGaps {
					return Catalog{}, Unsupported("MANIFEST records", errors.New("one has an unknown tag or field"))
				}
				record = nil
			}
		}
	}
	return c, nil
}

// Files returns the names of the tables and blob files in use, sorted.
func (c *Catalog) Files() (names []string) {
	for number := range c.Tables {
		if !c.Obsolete[number] {
			names = append(names, FileName(number, TableSuffix))
		}
	}
	for _, number := range c.Blobs {
		names = append(names, FileName(number, BlobSuffix))
	}
	slices.Sort(names)
	return names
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

// apply applies a record, which is a sequence of tags with their fields. It reports whether it has decoded all of it.
func (c *Catalog) apply(record []byte) bool {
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
			c.Obsolete[r.number()] = true
		case tagTable, tagTableWithFields:
			if number, t := r.table(tag == tagTableWithFields); r.ok {
				c.Tables[number], c.Obsolete[number] = t, false // a move to another level deletes and adds it
			}
		case tagBlob:
			id := r.number()
			c.Blobs[id] = r.number()
			r.skip(3) // sizes and time
		case tagDeleteBlob:
			if id, number := r.number(), r.number(); c.Blobs[id] == number {
				delete(c.Blobs, id)
			}
		default:
			return false
		}
	}
	return false
}

// editReader consumes a record. After the first error, ok stays false.
type editReader struct {
	rest []byte
	ok   bool
}

func (r *editReader) number() uint64 {
	n, size := binary.Uvarint(r.rest)
	if r.ok = r.ok && size > 0; !r.ok {
		return 0
	}
	r.rest = r.rest[size:]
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

func (r *editReader) table(fields bool) (number uint64, t Table) {
	r.skip(1) // level
	number = r.number()
	r.skip(1) // size
	t.Smallest, t.Largest = r.key(), r.key()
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
				t.Blobs = append(t.Blobs, r.number())
				r.skip(1) // size
			}
		default:
			r.ok = false
		}
	}
	return number, t
}
