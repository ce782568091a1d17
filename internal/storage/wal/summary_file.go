package wal

import (
	"errors"
	"io/fs"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/internal/storage/pagecache"
	"github.com/balsa-raft/balsa/vfs"
)

const (
	// summaryBytes is the size of a summary file, unless segments are smaller, or the groups need more.
	summaryBytes = 1 << 20
	// sealBytes is the space that is kept free for the record that seals it.
	sealBytes = 32
)

// summaryFile is a preallocated summary that is open for appending.
type summaryFile struct {
	log    *Log
	name   string
	file   vfs.File // nil: there is no summary
	size   int64
	offset int64  // of the next record
	buf    []byte // the next record
}

// isFull reports whether the next record does not fit.
func (f *summaryFile) isFull() bool { return f.offset+int64(len(f.buf)) > f.size-sealBytes }

func (f *summaryFile) writeRecord(sync bool) error {
	endSummaryRecord(f.buf, f.log.seed)
	if _, err := f.file.WriteAt(f.buf, f.offset); err != nil {
		return err
	}
	f.offset += int64(len(f.buf))
	if !sync {
		return nil
	}
	// Without the synced offset in the header, a corrupt vote record would look like the end of the file.
	//mutant:stale 2 f.offset wal-summary-header-omits-the-record
	if _, err := f.file.WriteAt(summaryHeader(f.log.id, f.offset), 0); err != nil {
		return err
	}
	//mutant:nil wal-summary-not-synced
	return f.file.Sync()
}

// seal records that no batch follows.
func (f *summaryFile) seal() error {
	if f.file == nil {
		return nil
	}
	f.buf = beginSummaryRecord(f.buf[:0], f.log.Position(), f.log.tail.seq, true)
	return f.writeRecord(true)
}

// replace replaces the file's content with b. If the disk is full, it removes the file instead.
func (f *summaryFile) replace(b []byte) error {
	f.close() // its contents are obsolete, so the error does not matter
	size := max(min(summaryBytes, f.log.options.SegmentBytes), roundUp(4*int64(len(b))))
	file, err := writeSummaryFile(f.log.fs, f.name, b, size)
	if oserr.Is(err, syscall.ENOSPC) {
		return RemoveSummary(f.log.fs, f.name)
	}
	f.file, f.size, f.offset = file, size, int64(len(b))
	return err
}

// scrub reports whether the file must be replaced: it is missing or truncated or, with read, does not end at position.
func (f *summaryFile) scrub(read bool, position uint64) (replace bool, _ error) {
	l := f.log
	if f.file == nil { // the disk was full, and an idle log would not retry
		return true, nil
	}
	err := l.checkFile(f.name, f.size)
	if err == nil && read {
		pagecache.Drop(f.file, 0, f.size)
		s, errRead := readSummary(l.fs, f.name, l.id)
		if errRead != nil && !oserr.IsDataLoss(errRead) {
			return false, errRead
		}
		if !s.intact || s.position != position {
			err = &CorruptError{File: f.name, Reason: "checksum mismatch"}
		}
	}
	if !errors.Is(err, ErrCorrupt) || l.options.Corrupt == nil {
		return false, err
	}
	l.options.Corrupt(err)
	return true, nil
}

func (f *summaryFile) close() error {
	if f.file == nil {
		return nil
	}
	err := f.file.Close()
	f.file, f.buf = nil, nil
	return err
}

// writeSummaryFile atomically replaces a file by one of the given size that starts with b, and returns it open.
func writeSummaryFile(fsys vfs.FS, name string, b []byte, size int64) (vfs.File, error) {
	dir, temp := fspath.Dir(name), name+".new"
	if isTempName(fspath.Base(name)) {
		temp += tempSuffix // or Open would not remove it after a crash
	}
	f, _, err := logDir{fs: fsys, dir: dir}.createBlank(fspath.Base(temp), size, 0)
	if err != nil {
		return nil, err
	}
	if _, err = f.WriteAt(b, 0); err == nil {
		err = f.Sync()
	}
	//mutant:earlier wal-summary-renamed-before-its-sync
	//mutant:later wal-summary-renamed-after-the-directory-sync
	if err == nil {
		err = fsys.Rename(temp, name)
	}
	if err == nil {
		err = fsys.SyncDir(dir)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// RemoveSummary durably removes a summary. Call it before Open if the log was written without Options.Summary since.
func RemoveSummary(fsys vfs.FS, name string) error {
	if err := fsys.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsys.SyncDir(fspath.Dir(name))
}
