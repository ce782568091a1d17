package archiveurl

import (
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/balsa-raft/balsa/internal/must"
)

// The encoder's concurrency lets the log be compressed during a full backup. Objects have their own checksums.
var encoder = sync.OnceValue(func() *zstd.Encoder {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(2),
		zstd.WithWindowSize(1<<20), zstd.WithEncoderCRC(false))
	must.Be(err == nil, "the encoder's options are valid: %v", err)
	return e
})

var decoder = sync.OnceValue(func() *zstd.Decoder {
	d, err := zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true), zstd.WithDecoderMaxMemory(objectBytesMax))
	must.Be(err == nil, "the decoder's options are valid: %v", err)
	return d
})

// CompressZstd and DecompressZstd implement archive.Zstd, so that objects are not compressed with gzip.
func (store) CompressZstd(dst, src []byte) []byte { return encoder().EncodeAll(src, dst) }

func (store) DecompressZstd(dst, src []byte) ([]byte, error) {
	return decoder().DecodeAll(src, dst)
}
