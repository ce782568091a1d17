package snapshot

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/balsa-raft/balsa/vfs"
)

// Reader is an io.Reader for a snapshot's content. Returned data has passed its block's checksum, but the content is
// known to be complete only when Read returns io.EOF, after the trailer has been checked.
type Reader struct {
	stream *Stream
	meta   Meta
	scan   scan
	rest   []byte // unread part of the current block
	err    error  // returned once rest is consumed

	gzip    *gzip.Reader // for a compressed snapshot; created by the first Read
	gzipErr error        // sticky error or io.EOF from decompression
}

// Read opens a snapshot's content. The Reader must be closed; until then the file is kept even if it is pruned. Read
// fails with ErrNotFound if the snapshot does not exist, and with the recorded error if it is known to be corrupt.
func (s *Store) Read(m Meta) (*Reader, error) {
	st, err := s.Stream(m)
	if err != nil {
		return nil, err
	}
	r := &Reader{stream: st, meta: st.entry.meta}
	r.scan = scan{
		file: st, name: st.name, header: appendHeader(nil, r.meta, st.entry.cluster),
		size: st.Size(), available: st.Size(),
	}
	return r, nil
}

// Meta returns the snapshot's metadata, including its Configuration.
func (r *Reader) Meta() Meta { return r.meta }

// Size returns the file size in bytes, like Stream.Size.
func (r *Reader) Size() int64 { return r.stream.Size() }

// Offset returns how many bytes of the file have been read and verified.
func (r *Reader) Offset() int64 { return r.scan.offset }

// Read implements io.Reader. Corruption is returned as a *CorruptError, and recorded in the store.
func (r *Reader) Read(b []byte) (n int, err error) {
	if r.meta.Compressed {
		return r.decompress(b)
	}
	return r.readBlocks(b)
}

func (r *Reader) readBlocks(b []byte) (n int, err error) {
	for len(r.rest) == 0 && r.err == nil && len(b) > 0 {
		r.rest, r.err = r.scan.next()
		if errors.Is(r.err, ErrCorrupt) {
			r.stream.store.markCorrupt(r.stream.entry, r.err)
		}
	}
	n = copy(b, r.rest)
	r.rest = r.rest[n:]
	if n == 0 && len(b) > 0 {
		return 0, r.err
	}
	return n, nil
}

// Close closes the Reader. If the snapshot was pruned meanwhile, it returns any error from removing the file.
func (r *Reader) Close() error {
	if r.err == nil || r.err == io.EOF {
		r.err = ErrClosed
	}
	r.rest = nil
	return r.stream.Close()
}

// Verify reads the whole snapshot and returns nil if it is intact. Corruption is returned as a *CorruptError, and
// recorded in the store. Use it when other members reject a snapshot, or as a background check.
func (s *Store) Verify(m Meta) error {
	r, err := s.Read(m)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, r)
	return errors.Join(err, r.Close())
}

// Stream reads a snapshot's raw file, including the header and checksums, to send it to another member. It is safe for
// concurrent use. The bytes are verified by the receiver, not here. If the receiver finds corruption, Verify reports
// whether the local copy is corrupt.
type Stream struct {
	store *Store
	entry *entry
	name  string
	file  vfs.File
	once  sync.Once // guards Close
	err   error     // result of Close
}

// Stream opens a snapshot's file. The Stream must be closed; until then the file is kept even if it is pruned. It
// returns the same errors as Read.
func (s *Store) Stream(m Meta) (*Stream, error) {
	e, err := s.acquire(m)
	if err != nil {
		return nil, fmt.Errorf("snapshot: open %v: %w", m, err)
	}
	file, err := s.openFile(e)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("snapshot: %w", err), s.unref(e))
	}
	return &Stream{store: s, entry: e, name: s.path(e.meta.key().name()), file: file}, nil
}

// Meta returns the snapshot's metadata, including its Configuration.
func (st *Stream) Meta() Meta { return st.entry.meta }

// HasPreviousID reports whether the snapshot was written under a previous cluster ID. Members that know only the
// current ID reject its file.
func (st *Stream) HasPreviousID() bool { return st.entry.cluster != st.store.clusterID.Load() }

// Size returns the file size in bytes, which the receiver passes to Receive.
func (st *Stream) Size() int64 { return st.entry.size }

// ReadAt implements io.ReaderAt. A bad sector is returned as a *CorruptError, and recorded in the store.
func (st *Stream) ReadAt(b []byte, offset int64) (int, error) {
	n, err := sectorReader{st.store.fs, st.name, st.file}.ReadAt(b, offset)
	if errors.Is(err, ErrCorrupt) {
		st.store.markCorrupt(st.entry, err)
	}
	return n, err
}

// Close closes the Stream. If the snapshot was pruned meanwhile, it returns any error from removing the file.
func (st *Stream) Close() error {
	st.once.Do(func() { st.err = errors.Join(st.file.Close(), st.store.unref(st.entry)) })
	return st.err
}
