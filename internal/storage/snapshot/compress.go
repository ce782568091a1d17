package snapshot

import (
	"compress/gzip"
	"errors"
	"io"
)

// The blocks of a compressed snapshot hold a gzip stream. Compression is layered above the blocks, so a transfer can
// verify and resume such a file without decompressing it.

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// decompress is Read for a compressed snapshot. gzip reads on to the end of its input before it returns io.EOF, so the
// trailer has been checked by then.
func (r *Reader) decompress(b []byte) (n int, err error) {
	if r.err == ErrClosed { // gzip may still have buffered data
		return 0, r.err
	}
	if r.gzipErr != nil {
		return 0, r.gzipErr
	}
	if r.gzip == nil {
		if r.gzip, err = gzip.NewReader(readerFunc(r.readBlocks)); err == io.EOF {
			err = io.ErrUnexpectedEOF // even empty content has a gzip header
		}
	}
	if err == nil {
		n, err = r.gzip.Read(b)
	}
	// An I/O error must not mark the snapshot as corrupt.
	if err != nil && !errors.Is(err, r.err) {
		err = r.scan.corrupt("invalid compressed content: " + err.Error())
		r.stream.store.markCorrupt(r.stream.entry, err)
	}
	r.gzipErr = err
	return n, err
}
