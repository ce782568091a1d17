package pebblefmt

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"
)

func sampleChunk() []byte {
	b := []byte{0, 0, 0, 0, 9, 0, chunkFull, tagBlob, 7, 8, 1, 1, 1, tagDeleteTable, 0, 5}
	binary.LittleEndian.PutUint32(b, maskChecksum(crc32.Checksum(b[6:], castagnoli)))
	return b
}

func TestCorrectChunk(t *testing.T) {
	for bit := range 8 * len(sampleChunk()) {
		b := sampleChunk()
		if b[bit/8] ^= 1 << (bit % 8); !correctChunk(b) || !bytes.Equal(b, sampleChunk()) {
			t.Errorf("bit %d was not corrected", bit)
		}
	}
}

func FuzzCatalog(f *testing.F) {
	f.Add(sampleChunk())
	f.Add([]byte{tagTableWithFields, 0, 1, 1, 0, 0, 1, 1, fieldBlobs, 1, 1, 7, 1, fieldEnd})
	f.Fuzz(func(_ *testing.T, b []byte) {
		_, _ = ReadCatalog(bytes.Clone(b))
		c := newCatalog()
		c.apply(b) // as if its checksum were valid
	})
}
