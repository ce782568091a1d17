package checkpoint

import "errors"

// Compressor compresses chunks in transit. The Store provides it, because the library links no fast algorithm.
type Compressor interface {
	// Compress may use buffer for its result.
	Compress(buffer, chunk []byte) []byte
	// Decompress fails if the result would be longer than limit.
	Decompress(buffer, compressed []byte, limit int) ([]byte, error)
}

const (
	// CompressionOffer is the configuration of a probe whose sender has a Compressor.
	CompressionOffer = "snappy"
	// CompressedFlag is set in the format of a response that accepts the offer, and in the size of a compressed chunk.
	CompressedFlag uint64 = 1 << 61
	// chunkBytesMax bounds the memory that a corrupt chunk can claim.
	chunkBytesMax = 4 << 20
)

// Decompress returns the chunk in the data of a message that has CompressedFlag. It may use buffer.
func Decompress(s Store, buffer, data []byte) ([]byte, error) {
	c := s.Compressor()
	if c == nil {
		return nil, errors.New("checkpoint: this store accepts no compressed chunks")
	}
	return c.Decompress(buffer, data, chunkBytesMax)
}
