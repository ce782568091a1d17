package snapshot

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Receiver assembles a snapshot file from the chunks that another member sends. The snapshot is not visible before
// Commit.
//
// After a disk error, or if the data is not the expected snapshot, the partial file is removed and every call returns
// that error; the next Receive starts from scratch. Two different snapshots cannot be mixed: the first block that
// breaks the checksum chain fails the Receiver.
type Receiver struct {
	store     *Store
	meta      Meta
	part      *part
	file      vfs.File
	scan      scan  // verifies each block once it is completely written
	dirSynced bool  // the directory was synced, so the file survives a crash
	err       error // sticky: returned by all later calls
}

// Receive starts to receive a snapshot whose file has size bytes, or resumes an earlier transfer of the same snapshot,
// even one from a previous process. A partial file of any other snapshot of the group is removed. The caller must
// finish with Commit, Close or Abort. Receive fails with ErrExists if the snapshot exists and is not known to be
// corrupt, and with ErrBusy while the group has another Receiver or the same snapshot is being written.
func (s *Store) Receive(m Meta, size int64) (*Receiver, error) {
	err := m.validate()
	m.Configuration, m.Compressed = bytes.Clone(m.Configuration), false
	header := appendHeader(nil, m, s.clusterID.Load())
	if err == nil && !isFileSize(int64(len(header)), size) {
		err = fmt.Errorf("invalid snapshot size of %d bytes", size)
	}
	var current, old *part
	if err == nil {
		current, old, err = s.claimPart(m, size)
	}
	if err != nil {
		return nil, fmt.Errorf("snapshot: receive %v: %w", m, err)
	}
	r := &Receiver{store: s, meta: m, part: current}
	r.scan = scan{name: s.path(r.name()), header: header, size: size}
	if !m.Small {
		m.Compressed = true
		r.scan.gzipHeader = appendHeader(nil, m, s.clusterID.Load())
	}
	if err := r.open(old); err != nil {
		return nil, r.fail(err)
	}
	return r, nil
}

// InterruptReceivers lets Receive and Commit end early: they verify all received data, which takes long for a large
// snapshot. They call interrupted before each block, and if it returns an error, they fail and keep the data for the
// next Receive. InterruptReceivers must be called before the first Receive.
func (s *Store) InterruptReceivers(interrupted func(raft.GroupID) error) { s.interrupted = interrupted }

var errInterrupted = errors.New("interrupted")

func (r *Receiver) interrupted() error {
	if r.store.interrupted == nil {
		return nil
	}
	if err := r.store.interrupted(r.meta.Group); err != nil {
		return fmt.Errorf("snapshot: receiving %v was %w: %w", r.meta, errInterrupted, err)
	}
	return nil
}

// claimPart reserves the group's transfer slot and the snapshot's name. old is the slot's previous content.
func (s *Store) claimPart(m Meta, size int64) (current, old *part, err error) {
	p := m.key()
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groupLocked(p.group)
	if g.part != nil && g.part.open {
		return nil, nil, ErrBusy
	}
	if err := s.claimLocked(m); err != nil {
		return nil, nil, err
	}
	old = g.part
	g.part = &part{key: p, open: true, size: size}
	return g.part, old, nil
}

// releasePart releases the group's transfer slot. resumable is the partial file that remains, or nil.
func (s *Store) releasePart(p snapshotKey, resumable *part) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[p.group]
	must.Be(g.part.open, "the transfer slot of group %d is held when it is released", p.group)
	g.part = resumable
}

func (r *Receiver) name() string { return r.part.key.name() + partSuffix }

// open opens the partial file. It resumes old if that is the same snapshot, and removes it otherwise.
func (r *Receiver) open(old *part) (err error) {
	if old != nil && old.key == r.part.key && (old.size == r.scan.size || old.size < 0) {
		return r.resume(old)
	}
	if old != nil {
		if err := r.store.fs.Remove(r.store.path(old.key.name() + partSuffix)); err != nil {
			return err
		}
	}
	r.file, err = r.store.create(r.name())
	r.scan.file = r.file
	return err
}

// resume keeps the prefix of the partial file that is durable and has valid checksums.
func (r *Receiver) resume(old *part) (err error) {
	if r.file, err = r.store.fs.Open(r.store.path(r.name())); err != nil {
		return err
	}
	r.scan.file = sectorReader{r.store.fs, r.scan.name, r.file}
	fileSize, err := r.file.Size()
	if err != nil {
		return err
	}
	trusted := old.trusted
	if trusted < 0 {
		trusted = r.syncedBoundary(fileSize)
	}
	r.scan.available = min(trusted, fileSize, r.scan.size)
	// Invalid data, perhaps from another snapshot or lost in a crash, can simply be sent again.
	err = r.scan.run(r.interrupted)
	if err != nil && err != errNeedMore && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrUnsupported) {
		return err
	}
	r.scan.available = r.scan.offset
	return r.file.Truncate(r.scan.offset)
}

// syncedBoundary returns the offset below which a partial file of this size is known to be synced: Write syncs at every
// multiple of syncBytes before it writes beyond it. Data above that offset may exist only in the page cache, marked
// clean by a failed sync in a process that then exited. No later sync would write it to disk, and no checksum would
// detect that.
func (r *Receiver) syncedBoundary(fileSize int64) int64 {
	if fileSize == 0 {
		return 0
	}
	return (fileSize - 1) / r.store.syncBytes * r.store.syncBytes
}

// Meta returns the metadata of the snapshot being received.
func (r *Receiver) Meta() Meta { return r.meta }

// Size returns the size of the complete file in bytes.
func (r *Receiver) Size() int64 { return r.scan.size }

// Offset returns the offset at which the next chunk must start.
func (r *Receiver) Offset() int64 { return r.scan.available }

// Write appends a chunk at offset, which must equal Offset. It does not retain data. If the chunk starts elsewhere or
// extends beyond Size, it fails with ErrOffset and keeps what was received. If the chunk cannot belong to this
// snapshot, it fails with a *CorruptError.
func (r *Receiver) Write(offset int64, data []byte) error {
	if r.err != nil {
		return r.err
	}
	if offset != r.scan.available || int64(len(data)) > r.scan.size-r.scan.available {
		return fmt.Errorf("snapshot: receive %v: got %d bytes at offset %d, expected offset %d of %d: %w",
			r.meta, len(data), offset, r.scan.available, r.scan.size, ErrOffset)
	}
	for len(data) > 0 {
		interval := min(unsyncedBytesMax, r.store.syncBytes)
		n := min(int64(len(data)), interval-r.scan.available%interval)
		if _, err := r.file.WriteAt(data[:n], r.scan.available); err != nil {
			return r.fail(err)
		}
		r.scan.available += n
		data = data[n:]
		if r.scan.available%interval == 0 { // includes every multiple of syncBytes: see syncedBoundary
			if err := r.sync(); err != nil {
				return r.fail(err)
			}
		}
	}
	if err := r.scan.run(nil); err != nil && err != errNeedMore {
		return r.fail(err)
	}
	return nil
}

// sync makes the received data and the file's directory entry durable.
func (r *Receiver) sync() error {
	if err := r.file.Sync(); err != nil {
		return err
	}
	if r.dirSynced {
		return nil
	}
	r.dirSynced = true
	return r.store.fs.SyncDir(r.store.dir)
}

// Commit verifies the whole file on disk, makes it durable, and then makes it visible. While bytes are missing, it
// fails with ErrIncomplete and keeps what was received. After any other error the snapshot does not exist, except that
// the next Open may find it if only the directory sync failed.
func (r *Receiver) Commit() error {
	if r.err != nil {
		return r.err
	}
	if r.scan.available < r.scan.size {
		return fmt.Errorf("snapshot: commit %v: %d of %d bytes: %w",
			r.meta, r.scan.available, r.scan.size, ErrIncomplete)
	}
	//mutant:skip received-snapshot-not-synced
	if err := r.file.Sync(); err != nil {
		return r.fail(err)
	}
	// Verify again from the start: hours may have passed since the first bytes were checked.
	all := scan{
		file: r.file, name: r.scan.name, header: r.scan.header, size: r.scan.size,
		available: r.scan.size, buf: r.scan.buf,
	}
	//mutant:false received-snapshot-not-verified
	if err := all.run(r.interrupted); err != nil {
		return r.fail(err)
	}
	r.meta.Compressed = bytes.Equal(r.scan.header, r.scan.gzipHeader)
	r.err = ErrClosed
	defer r.store.releasePart(r.part.key, nil)
	return r.store.publish(r.file, r.name(), r.meta, r.scan.size)
}

// Close closes the Receiver and keeps the partial file, so that the next Receive of the same snapshot resumes it. It
// does nothing after Commit, Close, Abort or an error.
func (r *Receiver) Close() error {
	if r.err != nil {
		return nil
	}
	if err := r.sync(); err != nil {
		return r.fail(err)
	}
	if err := r.file.Close(); err != nil {
		r.file = nil
		return r.fail(err)
	}
	r.err = ErrClosed
	r.store.release(r.part.key)
	r.store.releasePart(r.part.key, &part{key: r.part.key, size: r.scan.size, trusted: r.scan.available})
	return nil
}

// Abort cancels the transfer and removes the partial file. It does nothing after Commit, Close, Abort or an error.
func (r *Receiver) Abort() {
	if r.err == nil {
		r.discard(ErrClosed)
	}
}

func (r *Receiver) fail(err error) error {
	if errors.Is(err, errInterrupted) {
		return errors.Join(err, r.Close())
	}
	err = fmt.Errorf("snapshot: receive %v: aborted: %w", r.meta, err)
	r.discard(err)
	return err
}

// discard removes the partial file. If that fails, the next Receive of the same snapshot removes it, or the next Open
// finds it.
func (r *Receiver) discard(err error) {
	r.err = err
	if r.file != nil {
		r.file.Close()
	}
	r.store.removeFile(r.name())
	r.store.release(r.part.key)
	r.store.releasePart(r.part.key, nil)
}
