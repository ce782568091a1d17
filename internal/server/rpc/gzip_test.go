package rpc

import (
	"testing"

	"google.golang.org/grpc/encoding"
)

func TestOwnGzipCompressorStays(t *testing.T) {
	defer encoding.RegisterCompressor(encoding.GetCompressor("gzip"))
	own := new(gzipCompressor)
	encoding.RegisterCompressor(own)
	if registerGzip(); encoding.GetCompressor("gzip") != own {
		t.Error("the program's compressor was replaced")
	}
}
