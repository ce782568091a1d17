package archiveurl

import (
	"sync"

	"github.com/klauspost/compress/zstd"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
	"github.com/balsa-raft/balsa/internal/base/must"
)

// zstdCodec implements archive.Zstd, so that objects are not compressed with gzip. Each archive has its own: the
// buffers of a shared one would outlive the server.
type zstdCodec struct {
	encoder func() *zstd.Encoder
	decoder func() *zstd.Decoder
}

func newZstdCodec() zstdCodec {
	return zstdCodec{sync.OnceValue(newEncoder), sync.OnceValue(newDecoder)}
}

func (z zstdCodec) CompressZstd(dst, src []byte) []byte { return z.encoder().EncodeAll(src, dst) }

func (z zstdCodec) DecompressZstd(dst, src []byte) ([]byte, error) {
	return z.decoder().DecodeAll(src, dst)
}

// The encoder's concurrency lets the log be compressed during a full backup. Objects have their own checksums.
func newEncoder() *zstd.Encoder {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(2),
		zstd.WithWindowSize(1<<20), zstd.WithEncoderCRC(false))
	must.Be(err == nil, "the encoder's options are valid: %v", err)
	return e
}

func newDecoder() *zstd.Decoder {
	d, err := zstd.NewReader(nil, zstd.WithDecodeAllCapLimit(true),
		zstd.WithDecoderMaxMemory(objstore.ObjectBytesMax))
	must.Be(err == nil, "the decoder's options are valid: %v", err)
	return d
}
