package rpc

import (
	"compress/gzip"
	"io"
	"sync"

	"google.golang.org/grpc/encoding"
)

// Without a registered compressor, responses are not compressed, and neither can the program's own clients compress.
// An import of gRPC's package gzip would replace a compressor that the program has registered first.
func init() { registerGzip() }

func registerGzip() {
	if c := new(gzipCompressor); encoding.GetCompressor(c.Name()) == nil {
		encoding.RegisterCompressor(c)
	}
}

// gzipCompressor is an encoding.Compressor. It pools its writers, because each has about a megabyte of state, and its
// readers.
type gzipCompressor struct{ writers, readers sync.Pool }

func (*gzipCompressor) Name() string { return "gzip" }

func (c *gzipCompressor) Compress(w io.Writer) (io.WriteCloser, error) {
	z, ok := c.writers.Get().(*gzipWriter)
	if !ok {
		z = &gzipWriter{gzip.NewWriter(w), &c.writers}
	}
	z.Reset(w)
	return z, nil
}

func (c *gzipCompressor) Decompress(r io.Reader) (io.Reader, error) {
	z, ok := c.readers.Get().(*gzipReader)
	if !ok {
		z = &gzipReader{pool: &c.readers}
	}
	if err := z.Reset(r); err != nil {
		return nil, err
	}
	return z, nil
}

type gzipWriter struct {
	*gzip.Writer
	pool *sync.Pool
}

func (z *gzipWriter) Close() error {
	defer z.pool.Put(z)
	return z.Writer.Close()
}

type gzipReader struct {
	gzip.Reader
	pool *sync.Pool
}

func (z *gzipReader) Close() error {
	defer z.pool.Put(z)
	return z.Reader.Close()
}
