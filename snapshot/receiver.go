package snapshot

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/must"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Receiver puts together a snapshot's file from what another member streams. Nobody sees the snapshot before Commit.
//
// After a failure of the disk, and when what came is no such snapshot, all that was received is removed and every call
// returns that error; Receive then starts anew. Bytes of two different snapshots cannot mix: the first block that does
// not continue what is there ends the receiver.
type Receiver struct {
	store *Store
	meta  Meta
	part  *part
	file  vfs.File
	scan  scan  // follows what is written, as far as blocks are whole
	named bool  // the directory was synced, so the file is there after a crash
	err   error // why nothing more can be done
}

// Receive starts to receive a snapshot whose file has size bytes, or goes on where an earlier Receiver of the very
// same ended, in an earlier process too; what there is of any other snapshot of the group is removed. The Receiver
// must be ended by Commit, Close or Abort. Receive fails with ErrExists if the snapshot is there and is not known
// to be corrupt, and with ErrBusy while the group has another Receiver, or the same snapshot is being made.
func (s *Store) Receive(m Meta, size int64) (*Receiver, error) {
	err := m.validate()
	m.Configuration, m.Compressed = bytes.Clone(m.Configuration), false
	header := appendHeader(nil, m, s.clusterID.Load())
	if err == nil && !isFileSize(int64(len(header)), size) {
		err = fmt.Errorf("invalid snapshot size of %d bytes", size)
	}
	var now, old *part
	if err == nil {
		now, old, err = s.claimPart(m, size)
	}
	if err != nil {
		return nil, fmt.Errorf("snapshot: receive %v: %w", m, err)
	}
	r := &Receiver{store: s, meta: m, part: now}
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

// claimPart reserves the group's slot for a transfer, and the snapshot's name. old is what was there before.
func (s *Store) claimPart(m Meta, size int64) (now, old *part, err error) {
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

// endPart ends the use of the group's slot for transfers; left is what can be resumed, or nil.
func (s *Store) endPart(p snapshotKey, left *part) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.groups[p.group]
	must.Be(g.part.open, "the transfer of a snapshot of group %d is ended by who has it", p.group)
	g.part = left
}

func (r *Receiver) name() string { return r.part.key.name() + partSuffix }

// open opens the file, with what can be resumed of old.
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

// resume keeps the part's start as far as it is on the disk and its checksums are right.
func (r *Receiver) resume(old *part) (err error) {
	if r.file, err = r.store.fs.Open(r.store.path(r.name())); err != nil {
		return err
	}
	r.scan.file = r.file
	has, err := r.file.Size()
	if err != nil {
		return err
	}
	trusted := old.trusted
	if trusted < 0 {
		trusted = r.boundary(has)
	}
	r.scan.have = min(trusted, has, r.scan.size)
	// Whatever is not valid there, of another snapshot perhaps or lost in a crash, can be sent again.
	err = r.scan.run(r.interrupted)
	if err != nil && err != errMore && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrUnsupported) {
		return err
	}
	r.scan.have = r.scan.offset
	return r.file.Truncate(r.scan.offset)
}

// boundary returns the offset below which all of a part with so many bytes was synced: Write has synced at every
// multiple of syncBytes before it wrote beyond. What is above that may be in the page cache only, and count as
// clean there because a sync failed, in a process that died of it. No later sync would bring it to the disk, and
// no checksum would detect it.
func (r *Receiver) boundary(has int64) int64 {
	if has == 0 {
		return 0
	}
	return (has - 1) / r.store.syncBytes * r.store.syncBytes
}

// Meta is what is being received.
func (r *Receiver) Meta() Meta { return r.meta }

// Size is the file's when all has come, in bytes.
func (r *Receiver) Size() int64 { return r.scan.size }

// Offset is where the next bytes must start.
func (r *Receiver) Offset() int64 { return r.scan.have }

// Write adds the file's bytes from offset on, which must be Offset. It does not keep data. It fails with ErrOffset, and
// nothing is lost, if they start elsewhere or go beyond Size; with a *CorruptError if they cannot be this snapshot's.
func (r *Receiver) Write(offset int64, data []byte) error {
	if r.err != nil {
		return r.err
	}
	if offset != r.scan.have || int64(len(data)) > r.scan.size-r.scan.have {
		return fmt.Errorf("snapshot: receive %v: got %d bytes at offset %d, expected offset %d of %d: %w",
			r.meta, len(data), offset, r.scan.have, r.scan.size, ErrOffset)
	}
	for len(data) > 0 {
		part := min(writtenBytes, r.store.syncBytes)
		n := min(int64(len(data)), part-r.scan.have%part)
		if _, err := r.file.WriteAt(data[:n], r.scan.have); err != nil {
			return r.fail(err)
		}
		r.scan.have += n
		data = data[n:]
		if r.scan.have%part == 0 { // at the multiples of syncBytes before anything is written beyond: see boundary
			if err := r.sync(); err != nil {
				return r.fail(err)
			}
		}
	}
	if err := r.scan.run(nil); err != nil && err != errMore {
		return r.fail(err)
	}
	return nil
}

// sync makes durable what has come, and that it is there.
func (r *Receiver) sync() error {
	if err := r.file.Sync(); err != nil {
		return err
	}
	if r.named {
		return nil
	}
	r.named = true
	return r.store.fs.SyncDir(r.store.dir)
}

// Commit checks the whole file as it is on the disk and makes it durable, and then visible. It fails with
// ErrIncomplete, and nothing is lost, while bytes are missing. After any other error the snapshot is not there,
// except that, if the directory could not be synced, the next Open may find it.
func (r *Receiver) Commit() error {
	if r.err != nil {
		return r.err
	}
	if r.scan.have < r.scan.size {
		return fmt.Errorf("snapshot: commit %v: %d of %d bytes: %w",
			r.meta, r.scan.have, r.scan.size, ErrIncomplete)
	}
	//mutant:skip received-snapshot-not-synced
	if err := r.file.Sync(); err != nil {
		return r.fail(err)
	}
	// Once more from the start: hours may have passed since the first bytes were checked.
	all := scan{
		file: r.file, name: r.scan.name, header: r.scan.header, size: r.scan.size, have: r.scan.size, buf: r.scan.buf,
	}
	//mutant:false received-snapshot-not-verified
	if err := all.run(r.interrupted); err != nil {
		return r.fail(err)
	}
	r.meta.Compressed = bytes.Equal(r.scan.header, r.scan.gzipHeader)
	r.err = ErrClosed
	defer r.store.endPart(r.part.key, nil)
	return r.store.publish(r.file, r.name(), r.meta, r.scan.size)
}

// Close ends the receiver and keeps what has come, for the next Receive of the same snapshot. It does nothing after
// Commit, Close, Abort or an error.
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
	r.store.endPart(r.part.key, &part{key: r.part.key, size: r.scan.size, trusted: r.scan.have})
	return nil
}

// Abort gives the transfer up and removes what has come. It does nothing after Commit, Close, Abort or an error.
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

// discard removes what was received. If that fails, a Receive of the same snapshot does it, or the next Open finds it.
func (r *Receiver) discard(err error) {
	r.err = err
	if r.file != nil {
		r.file.Close()
	}
	r.store.removeFile(r.name())
	r.store.release(r.part.key)
	r.store.endPart(r.part.key, nil)
}
