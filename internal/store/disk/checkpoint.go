package disk

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	pebblevfs "github.com/cockroachdb/pebble/v2/vfs"

	"github.com/balsa-raft/balsa/internal/base/dirpin"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// checkpointFormat changes whenever a release could not open the files of another: with Pebble's format, the layout of
// the keys, or the notes. Members with different formats exchange full snapshots.
const checkpointFormat = 1

// The methods of checkpoint.Store may be called on any store of the directory, even one that was replaced and closed.
var _ checkpoint.Store = (*store)(nil)

// CheckpointFormat implements checkpoint.Store.
func (s *store) CheckpointFormat() uint64 { return checkpointFormat }

// Checkpoint implements checkpoint.Store, for the store in use. No Commit runs meanwhile. A Trim may: each of its
// batches records its progress.
func (s *store) Checkpoint() (checkpoint.Checkpoint, error) {
	if err := linkedPebble().Checkpoints; err != nil { // the host then sends a full snapshot
		return nil, wrap(err)
	}
	if s = s.dataDir.inUse(); s == nil {
		return nil, wrap(errClosed)
	}
	s.pace.throttle.suspend() // commands wait for this flush
	//mutant:skip disk-checkpoint-not-flushed
	if err := s.Sync(); err != nil {
		return nil, err
	}
	if err := s.acquire(); err != nil {
		return nil, err
	}
	defer s.release()
	c := &pinnedFiles{store: s}
	var err error
	if c.taken, err = s.pins.Checkpoint(s.db); err == nil {
		err = c.list()
	}
	// A checkpoint of a truncated MANIFEST would look valid, but be missing commands.
	if err = cmp.Or(s.checkManifest(true), s.checkFiles(), err); err != nil {
		s.report(err)
		c.Close()
		return nil, wrap(err)
	}
	return c, nil
}

// pinnedFiles is a checkpoint.Checkpoint: the files of a store at one applied index, which a member sends instead of a
// snapshot (ADR 22). The receiver opens them as a successor: see SuccessorFrom.
//
// Tables and blob files never change, so they are not copied. They are pinned: Pebble's removal of one waits until the
// last checkpoint that has it is closed. The MANIFEST does change, so it is copied into memory, with its markers. The
// invariant is that each of Files keeps its content until Close, unless the store stops. Err then reports that.
//
// For example, a checkpoint has the tables 5 and 8. A compaction merges them into 9, and removes them. They stay on the
// disk, and count as obsoleteBytes, until Close removes them. After a crash, the next start does.
//
// It does not keep its store open, or a restore would have to wait for it.
type pinnedFiles struct {
	store *store
	taken pebblefmt.Checkpoint
	files []checkpoint.File
}

// list finds the files and their sizes.
func (c *pinnedFiles) list() error {
	names := slices.Clone(c.taken.Metadata)
	for _, table := range c.taken.Tables {
		names = append(names, fspath.Base(table))
	}
	slices.Sort(names)
	for _, name := range names {
		files, at := c.locate(name)
		info, err := files.Stat(at)
		if err == nil {
			err = pebblefmt.CheckName(name)
		}
		if err != nil {
			return err
		}
		c.files = append(c.files, checkpoint.File{Name: name, Size: info.Size()})
	}
	return nil
}

func (c *pinnedFiles) locate(name string) (files pebblevfs.FS, at string) {
	if s := c.store; pebblefmt.IsTable(name) {
		return s.dataDir.baseFS(), fspath.Join(s.dataDir.store(s.number), name)
	}
	return c.taken.Memory, fspath.Join(c.taken.Dir, name)
}

// Files implements checkpoint.Checkpoint.
func (c *pinnedFiles) Files() []checkpoint.File { return c.files }

// Open implements checkpoint.Checkpoint.
func (c *pinnedFiles) Open(f checkpoint.File) (checkpoint.Content, error) {
	if err := c.store.stopped(); err != nil {
		return nil, err
	}
	files, at := c.locate(f.Name)
	file, err := files.Open(at, pebblevfs.SequentialReadsOption)
	if err != nil {
		return nil, err
	}
	return outgoingFile{file, c.store, at}, nil
}

// outgoingFile reports a bad sector, which would otherwise fail every transfer until the next scrub.
type outgoingFile struct {
	checkpoint.Content
	store *store
	name  string
}

func (f outgoingFile) ReadAt(b []byte, offset int64) (int, error) {
	n, err := f.Content.ReadAt(b, offset)
	if oserr.IsDataLoss(err) {
		f.store.reportUnlessStopped(readError(f.name, err))
	}
	return n, err
}

// Verify implements checkpoint.Checkpoint. A corrupt file stops the store: every later checkpoint would contain it.
func (c *pinnedFiles) Verify(f checkpoint.File) error {
	content, err := c.Open(f)
	if err != nil {
		return err
	}
	defer content.Close()
	err = c.store.VerifyFile(f, content)
	if errors.Is(err, ErrUnsupportedPebble) {
		return wrap(err)
	}
	if err != nil {
		_, at := c.locate(f.Name)
		c.store.fail(unreadable(at, err))
	}
	return c.store.stopped()
}

// On a nearly full disk, a checkpoint is aborted if closing it would increase the free space by more than
// 1/pinnedShare. Without that margin, no transfer could finish on a small disk.
const pinnedShare = 4

// Err implements checkpoint.Checkpoint. Pinned obsolete tables must not cause the server to reject writes.
func (c *pinnedFiles) Err() error {
	return cmp.Or(c.store.stopped(), checkPinned(c.obsoleteBytes(), c.store.freeBytes()))
}

// obsoleteBytes is the size of the files that the store no longer uses.
func (c *pinnedFiles) obsoleteBytes() (bytes int64) {
	byName := func(f checkpoint.File, name string) int { return strings.Compare(f.Name, name) }
	for _, table := range c.store.pins.Obsolete() {
		if i, found := slices.BinarySearchFunc(c.files, fspath.Base(table), byName); found {
			bytes += c.files[i].Size
		}
	}
	return bytes
}

func checkPinned(pinned, free int64) error {
	if free < min(lowSpaceBytes, pinnedShare*pinned) {
		return fmt.Errorf("disk: the checkpoint pins %d MiB of obsolete files, and only %d MiB are free: free disk "+
			"space, or transfer leadership to a member that has enough", pinned>>20, free>>20)
	}
	return nil
}

// Close implements checkpoint.Checkpoint. Files that it does not remove are removed at the next start.
func (c *pinnedFiles) Close() {
	s := c.store
	obsolete := s.pins.Unpin(c.taken.Tables)
	if c.taken.Tables = nil; s.acquire() != nil {
		return
	}
	defer s.release()
	for _, name := range obsolete {
		if err := s.pins.FS.Remove(name); err != nil {
			s.logger.Warn("failed to remove obsolete table; will retry at the next start", "error", err)
		}
	}
}

// spareBytes is the space that a received checkpoint must leave free for the WAL.
const spareBytes = 64 << 20

// CheckSpace implements checkpoint.Store.
func (s *store) CheckSpace(bytes int64) error {
	if free := s.freeBytes(); free-spareBytes < bytes {
		return fmt.Errorf("disk: %s has %d MiB free, and needs %d MiB for the leader's files: free disk space",
			s.dataDir.Dir, free>>20, (bytes+spareBytes)>>20)
	}
	return nil
}

// SuccessorFrom is Successor for a store that starts with the files of a checkpoint. It does not modify those files.
func (s *store) SuccessorFrom(files *checkpoint.Received) (kv.Disk, error) {
	if files.Format != checkpointFormat {
		return nil, fmt.Errorf("disk: the checkpoint has format %d, and this version of Balsa reads %d",
			files.Format, checkpointFormat)
	}
	if err := s.startWriting(); err != nil {
		return nil, err
	}
	f := s.dataDir
	number := f.next()
	if err := f.fill(f.store(number), files); err != nil {
		return nil, wrap(errors.Join(err, f.remove(number)))
	}
	next, err := f.openStore(number, true)
	if err != nil {
		return nil, wrap(err)
	}
	return next, nil
}

// fill creates a directory with the files of a checkpoint. Tables are immutable, so a hard link serves as a copy.
func (f *dataDir) fill(dir string, files *checkpoint.Received) error {
	if err := f.stage.MkdirAll(dir); err != nil {
		return err
	}
	for i, file := range files.Files {
		if err := pebblefmt.CheckName(file.Name); err != nil {
			return err
		}
		to := fspath.Join(dir, file.Name)
		if f.FS == nil && pebblefmt.IsTable(file.Name) && dirpin.Check(to) == nil && os.Link(files.Path(i), to) == nil {
			continue
		}
		if err := f.copyFile(files, i, to); err != nil {
			return err
		}
	}
	return f.stage.SyncDir(dir)
}

func (f *dataDir) copyFile(files *checkpoint.Received, i int, name string) error {
	from, err := files.Open(i)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := f.stage.Create(name)
	if err != nil {
		return err
	}
	size := files.Files[i].Size
	buf := make([]byte, min(size+1, 1<<20))
	if _, err = io.CopyBuffer(io.NewOffsetWriter(to, 0), io.NewSectionReader(from, 0, size), buf); err == nil {
		//mutant:skip disk-restored-file-not-synced
		err = to.Sync()
	}
	return errors.Join(err, to.Close())
}
