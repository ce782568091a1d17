package snapshot

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"hash/crc32"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/vfs"
)

// Writer is an io.Writer for the content of a new snapshot. The snapshot is not visible before Commit. After any error,
// including a full disk, the temporary file is removed and every call returns that error.
type Writer struct {
	store *Store
	meta  Meta
	name  string // name of the temporary file
	file  vfs.File
	gzip  *gzip.Writer // nil unless meta.Compressed

	offset      int64 // where the next block goes
	synced      int64 // the file is synced up to this offset
	content     int64
	crcOfHeader uint32
	crc         uint32 // checksum of the previous block, or of the header
	sum         uint32 // IEEE checksum of all bytes before offset
	buf         []byte // the current block, including space for its header; reused
	err         error  // sticky: returned by all later calls
}

// Create starts a snapshot. The caller must finish with Commit or Abort. Create fails with ErrExists if the snapshot
// exists and is not known to be corrupt, and with ErrBusy if it is being written. A full snapshot replaces a small one.
func (s *Store) Create(m Meta) (*Writer, error) {
	if err := m.validate(); err != nil {
		return nil, fmt.Errorf("snapshot: create %v: %w", m, err)
	}
	p := m.key()
	if err := s.claim(m); err != nil {
		return nil, fmt.Errorf("snapshot: create %v: %w", m, err)
	}
	m.Configuration = bytes.Clone(m.Configuration)
	w := &Writer{store: s, meta: m, name: p.name() + tempSuffix}
	file, err := s.create(w.name)
	if err != nil {
		s.release(p)
		return nil, fmt.Errorf("snapshot: %w", err)
	}
	w.file = file
	w.buf = appendHeader(w.buf, m, s.clusterID.Load())
	w.crcOfHeader = headerCRC(w.buf)
	w.crc = w.crcOfHeader
	if err := w.writeBuf(); err != nil {
		return nil, err
	}
	if m.Compressed {
		w.gzip, _ = gzip.NewWriterLevel(writerFunc(w.writeBlocks), gzip.BestSpeed) // fails only for an invalid level
	}
	return w, nil
}

// Write appends to the content. It does not retain b.
func (w *Writer) Write(b []byte) (n int, err error) {
	if w.err != nil {
		return 0, w.err
	}
	if w.gzip != nil {
		return w.gzip.Write(b)
	}
	return w.writeBlocks(b)
}

func (w *Writer) writeBlocks(b []byte) (n int, err error) {
	for n < len(b) {
		k := min(len(b)-n, blockHeaderBytes+blockBytes-len(w.buf))
		w.buf = append(w.buf, b[n:n+k]...)
		if len(w.buf) == blockHeaderBytes+blockBytes {
			if err := w.writeBlock(); err != nil {
				return n, err
			}
		}
		n += k
	}
	return n, nil
}

// writeBlock writes the block in buf.
func (w *Writer) writeBlock() error {
	w.crc = sealBlock(w.buf, w.crc)
	w.content += int64(len(w.buf) - blockHeaderBytes)
	return w.writeBuf()
}

// unsyncedBytesMax is how much a Writer or Receiver writes before it syncs. It divides a store's syncBytes, or exceeds
// it. It is small because a snapshot sync delays the WAL's syncs, and with them all callers.
const unsyncedBytesMax = 256 << 10

// writeBuf writes buf, and resets it to an empty block.
func (w *Writer) writeBuf() error {
	if _, err := w.file.WriteAt(w.buf, w.offset); err != nil {
		return w.fail(err)
	}
	w.offset += int64(len(w.buf))
	w.sum = crc32.Update(w.sum, crc32.IEEETable, w.buf)
	// Sync incrementally: one large sync at the end would stall the WAL for its whole duration.
	if w.offset-w.synced >= min(unsyncedBytesMax, w.store.syncBytes) {
		if err := w.sync(); err != nil {
			return err
		}
	}
	w.buf = append(w.buf[:0], make([]byte, blockHeaderBytes)...)
	return nil
}

func (w *Writer) sync() error {
	//mutant:skip snapshot-not-synced
	if err := w.file.Sync(); err != nil {
		return w.fail(err)
	}
	w.synced = w.offset
	return nil
}

// Commit makes the snapshot durable, and then visible. After an error the snapshot does not exist, except that the next
// Open may find it if only the directory sync failed.
func (w *Writer) Commit() error {
	if w.err != nil {
		return w.err
	}
	if w.gzip != nil {
		if err := w.gzip.Close(); err != nil {
			return err
		}
	}
	if len(w.buf) > blockHeaderBytes {
		if err := w.writeBlock(); err != nil {
			return err
		}
	}
	w.buf = appendTrailer(w.buf[:0], w.content, w.sum, w.crcOfHeader)
	if err := w.writeBuf(); err != nil {
		return err
	}
	if err := w.sync(); err != nil {
		return err
	}
	size := fileBytes(int64(headerFixedBytes+len(w.meta.Configuration)), w.content)
	must.Be(w.offset == size, "a file with %d bytes of content has %d bytes, not %d", w.content, size, w.offset)
	w.err = ErrClosed
	return w.store.publish(w.file, w.name, w.meta, size)
}

// Abort discards the snapshot and removes the temporary file. It does nothing after Commit, Abort or an error.
func (w *Writer) Abort() {
	if w.err == nil {
		w.discard(ErrClosed)
	}
}

func (w *Writer) fail(err error) error {
	err = fmt.Errorf("snapshot: write %v: aborted: %w", w.meta, err)
	w.discard(err)
	return err
}

// discard removes the temporary file. If that fails, the next Create or Open removes it.
func (w *Writer) discard(err error) {
	w.err = err
	w.file.Close()
	w.store.removeFile(w.name)
	w.store.release(w.meta.key())
}
