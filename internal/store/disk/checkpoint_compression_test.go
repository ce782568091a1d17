package disk

import (
	"bytes"
	"testing"
)

func FuzzCompressedChunk(f *testing.F) {
	const limit = 1000
	var c snappyChunks
	f.Add(c.Compress(nil, make([]byte, limit)))
	f.Add(c.Compress(nil, make([]byte, limit+1)))
	f.Fuzz(func(t *testing.T, b []byte) {
		if got, err := c.Decompress(nil, b, limit); err == nil && len(got) > limit {
			t.Errorf("decompressed %d bytes", len(got))
		}
		if got, err := c.Decompress(nil, c.Compress(nil, b), len(b)); err != nil || !bytes.Equal(got, b) {
			t.Errorf("the round trip gives %x, %v", got, err)
		}
	})
}
