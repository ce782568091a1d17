package checkpoint

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strconv"

	"github.com/balsa-raft/balsa/vfs"
)

// syncBytes is how much of a file is written between two fsyncs. The WAL's own fsyncs may have to wait for one.
const syncBytes = 8 << 20

// errRejected is wrapped by errors about one file's content. The files before it are still good.
var errRejected = errors.New("verification failed")

var errHeaderChecksum = errors.New("header checksum mismatch")

// Receiver writes the stream of a checkpoint to a Dir. One goroutine at a time uses it, and no other changes the
// group's checkpoints meanwhile.
type Receiver struct {
	dir   Dir
	key   Key
	size  int64
	store Store
	check func(*Header) error

	offset  int64
	buf     []byte  // the header, while it is incomplete
	header  *Header // nil until then
	offsets []int64
	next    int      // the file that is being written
	part    vfs.File // that file, or nil
}

// ParseChunk splits a chunk into the checkpoint's ID and a part of its stream.
func ParseChunk(chunk []byte) (id uint64, data []byte, err error) {
	if len(chunk) < IDBytes {
		return 0, nil, fmt.Errorf("checkpoint: invalid chunk of %d bytes", len(chunk))
	}
	return binary.LittleEndian.Uint64(chunk), chunk[IDBytes:], nil
}

// Receive starts to receive a stream of size bytes, or resumes it after the last complete file. check validates the
// header, before any file is written.
func (d Dir) Receive(k Key, size int64, store Store, check func(*Header) error) (*Receiver, error) {
	r := &Receiver{dir: d, key: k, size: size, store: store, check: check}
	if err := r.resume(); err != nil {
		return nil, r.fail(err)
	}
	return r, nil
}

func (r *Receiver) resume() error {
	h, length, err := r.dir.readHeader(r.key)
	if h == nil {
		return err
	}
	if err := r.accept(h, length); err != nil {
		return err
	}
	names, err := r.dir.FS.List(r.dir.Path)
	if err != nil {
		return err
	}
	r.next = countFiles(r.key, h, names)
	r.offset = r.offsets[r.next]
	return r.advance()
}

// Key returns the key of the checkpoint that is being received.
func (r *Receiver) Key() Key { return r.key }

// Offset returns the number of stream bytes received.
func (r *Receiver) Offset() int64 { return r.offset }

// Complete returns the header once all files are verified and durable, and nil before that.
func (r *Receiver) Complete() *Header {
	if r.header == nil || r.next < len(r.header.Files) {
		return nil
	}
	return r.header
}

// Write adds the part of data that starts at Offset, and ignores data that does not include Offset. After an error the
// Receiver is closed.
func (r *Receiver) Write(offset int64, data []byte) error {
	if offset < 0 || offset > r.offset || r.offset-offset >= int64(len(data)) {
		return nil
	}
	for data = data[r.offset-offset:]; len(data) > 0 && r.Complete() == nil; {
		write := r.writeFile
		if r.header == nil {
			write = r.writeHeader
		}
		n, err := write(data)
		if err == nil && r.header != nil {
			err = r.advance()
		}
		if err != nil {
			return r.fail(err)
		}
		data = data[n:]
	}
	return nil
}

// writeHeader buffers header bytes. Memory grows only with the bytes that have arrived.
func (r *Receiver) writeHeader(data []byte) (n int, err error) {
	length := prefixBytes
	if len(r.buf) >= prefixBytes {
		if length, err = headerLength(r.buf); err != nil {
			return 0, err
		}
	}
	n = min(len(data), length-len(r.buf))
	r.buf, r.offset = append(r.buf, data[:n]...), r.offset+int64(n)
	if length == prefixBytes || len(r.buf) < length {
		return n, nil
	}
	if idOf(r.buf) != r.key.ID {
		return n, errHeaderChecksum
	}
	h, err := decodeHeader(r.buf)
	if err == nil {
		err = r.accept(h, length)
	}
	if err == nil {
		err = r.createPart()
	}
	if err == nil {
		_, err = r.part.WriteAt(r.buf, 0)
	}
	if err == nil {
		err = r.publish(headerSuffix, r.verifyHeader)
	}
	r.buf = nil
	return n, err
}

func (r *Receiver) verifyHeader() error {
	if _, err := r.part.ReadAt(r.buf, 0); err != nil && err != io.EOF {
		return err
	}
	if idOf(r.buf) != r.key.ID {
		return errHeaderChecksum
	}
	return nil
}

func (r *Receiver) accept(h *Header, length int) error {
	r.header, r.offsets = h, h.offsets(length)
	switch size := r.offsets[len(h.Files)]; {
	case h.Entry != r.key.Entry || size != r.size:
		return fmt.Errorf("the header belongs to another checkpoint: entry %d, %d bytes", h.Index, size)
	case h.Format != r.store.CheckpointFormat():
		return fmt.Errorf("its files have format %d, and this store has %d", h.Format, r.store.CheckpointFormat())
	}
	return r.check(h)
}

func (r *Receiver) writeFile(data []byte) (int, error) {
	at := r.offset - r.offsets[r.next]
	n := min(int64(len(data)), r.offsets[r.next+1]-r.offset, syncBytes-at%syncBytes)
	if _, err := r.part.WriteAt(data[:n], at); err != nil {
		return 0, err
	}
	if r.offset += n; (at+n)%syncBytes == 0 {
		return int(n), r.part.Sync()
	}
	return int(n), nil
}

// advance publishes the files that are complete, and creates the next one.
func (r *Receiver) advance() error {
	for ; r.next < len(r.header.Files); r.next++ {
		if r.part == nil {
			if err := r.store.CheckSpace(r.size - r.offset); err != nil {
				return err
			}
			if err := r.createPart(); err != nil {
				return err
			}
		}
		if r.offset < r.offsets[r.next+1] {
			return nil
		}
		f := r.header.Files[r.next]
		if err := r.publish(strconv.Itoa(r.next), func() error { return r.store.VerifyFile(f, r.part) }); err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
	}
	// Otherwise a power failure could keep the snapshot that the caller writes next, without these files.
	//mutant:nil checkpoint-names-not-synced
	return r.dir.FS.SyncDir(r.dir.Path)
}

func (r *Receiver) createPart() (err error) {
	name := r.dir.path(r.key, partSuffix)
	if r.part, err = r.dir.FS.Create(name); errors.Is(err, fs.ErrExist) {
		if err = r.dir.FS.Remove(name); err == nil {
			r.part, err = r.dir.FS.Create(name)
		}
	}
	if err != nil {
		r.part = nil
	}
	return err
}

// publish fsyncs the .part file, verifies its content, and then renames it to its final name.
func (r *Receiver) publish(suffix string, verify func() error) error {
	//mutant:skip checkpoint-file-not-synced
	if err := r.part.Sync(); err != nil {
		return err
	}
	if err := verify(); err != nil {
		return fmt.Errorf("%w: %w", errRejected, err)
	}
	err := r.part.Close()
	if r.part = nil; err != nil {
		return err
	}
	return r.dir.FS.Rename(r.dir.path(r.key, partSuffix), r.dir.path(r.key, suffix))
}

// Close closes the Receiver. The complete files stay for the next one.
func (r *Receiver) Close() {
	if r.part != nil {
		r.part.Close()
		r.part = nil
	}
}

// fail closes the Receiver. Unless only one file was rejected it removes them all, because the disk may be full.
func (r *Receiver) fail(err error) error {
	if r.Close(); !errors.Is(err, errRejected) {
		err = errors.Join(err, r.dir.Remove(r.key.Group, func(k Key) bool { return k == r.key }))
	}
	return fmt.Errorf("checkpoint: receive entry %d: %w", r.key.Index, err)
}
