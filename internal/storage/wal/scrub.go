package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/storage/pagecache"
	"github.com/balsa-raft/balsa/vfs"
)

// Cursor is Scrub's position in the log. The zero value is the start.
type Cursor struct {
	segment uint64
	last    uint64 // the last segment when the pass started; otherwise a pass over a busy log would never finish
	offset  int64
}

// Scrub verifies about bytesMax bytes of the log's frames, and reports whether it has reached the end. It passes
// corruption to Options.Corrupt. A returned error is an I/O error, and does not mean that the files are corrupt.
func (l *Log) Scrub(c *Cursor, bytesMax int64) (done bool, err error) {
	for bytesMax > 0 {
		s, end := l.pinSegment(c)
		if s == nil {
			return true, l.scrubSummaries(true)
		}
		from := c.offset
		c.offset, err = l.scrubSegment(s, from, min(end, from+bytesMax))
		s.readers.Add(-1)
		bytesMax -= c.offset - from
		if err != nil || c.offset >= end {
			c.segment, c.offset = s.seq+1, 0
		}
		if err != nil && !l.tolerates(s, err) {
			return false, err
		}
	}
	return false, nil
}

// CheckFiles is like Scrub, but detects only deleted or truncated files. It reads no data.
func (l *Log) CheckFiles() error {
	for c := (Cursor{}); ; c.segment++ {
		s, _ := l.pinSegment(&c)
		if s == nil {
			return errors.Join(l.checkPrepared(), l.scrubSummaries(false))
		}
		err := l.checkFile(l.path(segmentName(s.seq)), s.size)
		s.readers.Add(-1)
		if err != nil && !l.tolerates(s, err) {
			return err
		}
	}
}

// pinSegment moves c to the next segment that is not known to be corrupt, and returns it with the end of its frames.
func (l *Log) pinSegment(c *Cursor) (s *segment, end int64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if c.last == 0 {
		c.last = l.segments[len(l.segments)-1].seq
	}
	i := slices.IndexFunc(l.segments, func(s *segment) bool { return s.seq >= c.segment && !s.corrupt })
	if l.err != nil || i < 0 || l.segments[i].seq > c.last {
		return nil, 0
	}
	if s = l.segments[i]; s.seq != c.segment {
		c.segment, c.offset = s.seq, 0
	}
	s.readers.Add(1)
	return s, max(s.end, blockBytes)
}

// openSized opens a file by its name. The log's own descriptor would still read a file that was deleted or replaced.
func (l *Log) openSized(name string, want int64) (vfs.File, error) {
	f, err := l.fs.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &CorruptError{File: name, Reason: "the file is missing"}
	}
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err == nil && size != want {
		err = &CorruptError{File: name, Reason: fmt.Sprintf("the file has %d bytes instead of %d", size, want)}
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func (l *Log) checkFile(name string, size int64) error {
	f, err := l.openSized(name, size)
	if err != nil {
		return err
	}
	return f.Close()
}

// scrubSegment verifies the header and the frames that start between two offsets, and returns where they end.
func (l *Log) scrubSegment(s *segment, at, until int64) (int64, error) {
	name := l.path(segmentName(s.seq))
	f, err := l.openSized(name, s.size)
	if err != nil {
		return at, err
	}
	defer f.Close()
	pagecache.Drop(f, at, until-at)
	for b := make([]byte, blockBytes); at < until; at += int64(len(b)) {
		b = b[:blockBytes]
		err := readFull(f, b, at)
		if n := min(roundUp(claimedBytes(b)), s.size-at); err == nil && at > 0 && n > blockBytes {
			b = slices.Grow(b, int(n))[:n]
			err = readFull(f, b[blockBytes:], at+blockBytes)
		}
		switch {
		case oserr.IsDataLoss(err), errors.Is(err, io.EOF):
			return at, &CorruptError{File: name, Offset: at, Reason: err.Error()}
		case err != nil:
			return at, err
		case !l.isValid(s, at, b):
			return at, &CorruptError{File: name, Offset: at, Reason: "checksum mismatch"}
		}
	}
	return at, nil
}

func (l *Log) isValid(s *segment, at int64, b []byte) bool {
	if at == 0 {
		h, err := parseHeader(b)
		return err == nil && h.seq == s.seq && h.id == l.id
	}
	_, _, ok := parseFrame(b, s.seq, l.seed)
	return ok
}

// checkPrepared drops the prepared segment if its file is gone or truncated. Batches would be written to it otherwise.
func (l *Log) checkPrepared() error {
	l.rotation.Lock()
	defer l.rotation.Unlock()
	if l.next == nil {
		return nil
	}
	err := l.checkFile(l.path(segmentName(l.next.seq)), l.next.size)
	if errors.Is(err, ErrCorrupt) {
		err = l.next.file.Close()
		l.next = nil
	}
	return err
}

// scrubSummaries rewrites each summary that is missing or, with read, corrupt.
func (l *Log) scrubSummaries(read bool) error {
	if err := l.scrubSummary(read); err != nil || l.failure() != nil {
		return err
	}
	return l.external.repair(read)
}

func (l *Log) scrubSummary(read bool) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.failure() != nil {
		return nil
	}
	if replace, err := l.summary.scrub(read, l.Position()); !replace {
		return err
	}
	return l.restoreSummary()
}

func (l *Log) restoreSummary() error {
	if err := l.rewriteSummary(); err != nil {
		return l.fail(err)
	}
	return nil
}
