package disk

import (
	"fmt"

	"github.com/klauspost/compress/s2"

	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
)

// Compressor implements checkpoint.Store. Without it, rawValues would more than double a transfer.
func (s *store) Compressor() checkpoint.Compressor { return snappyChunks{} }

type snappyChunks struct{}

func (snappyChunks) Compress(buffer, chunk []byte) []byte {
	return s2.EncodeSnappy(buffer[:cap(buffer)], chunk)
}

func (snappyChunks) Decompress(buffer, compressed []byte, limit int) ([]byte, error) {
	if n, err := s2.DecodedLen(compressed); err == nil && n > limit {
		return nil, fmt.Errorf("disk: a compressed chunk claims %d bytes, but the limit is %d", n, limit)
	}
	return s2.Decode(buffer, compressed)
}
