package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/balsa-raft/balsa/vfs"
)

// segment is a file of the log: a header block, then frames, then zeros.
type segment struct {
	seq  uint64
	file vfs.File
	size int64 // bytes, a multiple of blockBytes
	live int64 // bytes of records in it that the index refers to; guarded by Log.mu
	end  int64 // of its durable frames; guarded by Log.mu

	corrupt bool // guarded by Log.mu

	// zeroed is up to where its blocks were written, if only with zeros; owned by the goroutine that appends. See
	// clearAhead.
	zeroed int64

	// readers is how many records are being read in the file. It rises under Log.mu, while the index refers to the
	// record.
	readers atomic.Int32
}

const (
	// segmentBytesDefault is a fraction of what a member lets its log grow between two snapshots. A log writes
	// zeros only until it has made all the segments that it needs at a time. The smaller a segment is, the fewer
	// zeros these are.
	segmentBytesDefault = 16 << 20
	sparesMaxDefault    = 6
	// segmentBytesSmall is the size of a segment for which a caller waits: the first one, and one that Append
	// makes because Prepare has not done so yet.
	segmentBytesSmall = 1 << 20
	// segmentBytesLight is the size of a segment while fewer bytes than that are alive in the whole log. Each batch
	// takes a block at least. So a log of few small entries goes through many segments, and would otherwise take
	// hundreds of times more space than its entries.
	segmentBytesLight = 4 << 20
	sparesMaxLight    = 2
	segmentBytesMin   = 2 * blockBytes
	segmentBytesMax   = frameBytesMax
	// fileBytesMax is the largest segment that can be: made for one frame, which follows the one that restates.
	fileBytesMax = blockBytes + 2*frameBytesMax

	segmentPrefix = "wal-"
	tempSuffix    = ".tmp"
	// zeroesBytes are written at a time. That is a part of a second's writes where these are many, and one sync in
	// hundreds where they are few.
	zeroesBytes = 1 << 20
	// largeFrameBytes is the mean size of frames from which no zeros are written: to write each byte twice then costs
	// more than the journal does.
	largeFrameBytes = 128 << 10
)

func segmentName(seq uint64) string { return fmt.Sprintf("%s%016x", segmentPrefix, seq) }

// parseSegmentName accepts exactly what segmentName makes.
func parseSegmentName(name string) (seq uint64, ok bool) {
	seq, err := strconv.ParseUint(strings.TrimPrefix(name, segmentPrefix), 16, 64)
	return seq, err == nil && seq > 0 && name == segmentName(seq)
}

// isTempName recognises the files that a crash may leave half-made.
func isTempName(name string) bool {
	return strings.HasPrefix(name, segmentPrefix) && strings.HasSuffix(name, tempSuffix)
}

// header is a segment's first block. The package documentation has its picture.
type header struct {
	id        uint64
	seq       uint64
	size      uint64
	firstLSN  uint64 // of the segment's first frame; what earlier segments hold from it on is dead
	syncedLSN uint64 // frames below it were durable when the header became so
	prevCRC   uint32 // of frame firstLSN-1
}

const (
	headerMagic    = 0x6c617761736c6162 // "balsawal"
	headerVersion  = 1
	headerBytes    = 64
	headerCRCAfter = 60
)

// seal writes the header to b, a block of zeros.
func (h header) seal(b []byte) {
	le := binary.LittleEndian
	le.PutUint64(b[0:], headerMagic)
	le.PutUint32(b[8:], headerVersion)
	le.PutUint64(b[16:], h.id)
	le.PutUint64(b[24:], h.seq)
	le.PutUint64(b[32:], h.size)
	le.PutUint64(b[40:], h.firstLSN)
	le.PutUint64(b[48:], h.syncedLSN)
	le.PutUint32(b[56:], h.prevCRC)
	le.PutUint32(b[headerCRCAfter:], crc32.Checksum(b[:headerCRCAfter], castagnoli))
}

var errNoHeader = errors.New("no valid header")

// parseHeader fails with errNoHeader for anything that is not a whole header, and with ErrUnsupported for a newer one.
func parseHeader(b []byte) (header, error) {
	le := binary.LittleEndian
	//mutant:false 3 wal-header-checksum-ignored
	if len(b) < headerBytes || le.Uint64(b) != headerMagic ||
		le.Uint32(b[headerCRCAfter:]) != crc32.Checksum(b[:headerCRCAfter], castagnoli) {
		return header{}, errNoHeader
	}
	if v := le.Uint32(b[8:]); v != headerVersion {
		return header{}, fmt.Errorf("%w: format %d, this version reads %d", ErrUnsupported, v, headerVersion)
	}
	return header{
		id:        le.Uint64(b[16:]),
		seq:       le.Uint64(b[24:]),
		size:      le.Uint64(b[32:]),
		firstLSN:  le.Uint64(b[40:]),
		syncedLSN: le.Uint64(b[48:]),
		prevCRC:   le.Uint32(b[56:]),
	}, nil
}

// logDir makes the log's files.
type logDir struct {
	fs  vfs.FS
	dir string
	id  uint64
}

func (d logDir) path(name string) string { return path.Join(d.dir, name) }

// createBlank makes a file that reads as zeros under a temporary name, and syncs it. Its blocks are reserved, so
// that appending to it cannot fail for lack of free space. They are zeroed up to the offset that is returned: see
// clearAhead.
func (d logDir) createBlank(temp string, size int64) (f vfs.File, zeroed int64, err error) {
	name := d.path(temp)
	f, err = d.fs.Create(name)
	if errors.Is(err, fs.ErrExist) { // left by a failure that could not remove it either
		if err := d.fs.Remove(name); err != nil {
			return nil, 0, err
		}
		f, err = d.fs.Create(name)
	}
	if err != nil {
		return nil, 0, err
	}
	if err = f.Allocate(size); errors.Is(err, errors.ErrUnsupported) {
		zeroed, err = size, fillZeroes(f, size)
	}
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		// The file was never in use, so its failure says nothing of the log: free its space.
		return nil, 0, errors.Join(err, f.Close(), d.fs.Remove(name))
	}
	return f, zeroed, nil
}

// zeroes is never written to.
var zeroes [zeroesBytes]byte

// fillZeroes reserves a file's blocks where the system has no other way. It syncs every part, because the syncs of
// Append wait for what the disk has been given before them.
func fillZeroes(f vfs.File, size int64) error {
	for at := int64(0); at < size; at += int64(len(zeroes)) {
		if _, err := f.WriteAt(zeroes[:min(int64(len(zeroes)), size-at)], at); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
	}
	return nil
}

// clearAhead writes zeros after a frame that is about to be written to s, if it is the first to come so far. A sync
// after the first write to a reserved block waits for the file system's journal, too. So one sync in many pays for all
// blocks up to the next zeros, and the others only overwrite.
func (l *Log) clearAhead(s *segment, at, frameBytes int64) error {
	l.meanFrame += (frameBytes - l.meanFrame) / 8
	end := at + frameBytes
	if end <= s.zeroed {
		return nil
	}
	if l.meanFrame >= largeFrameBytes {
		s.zeroed = end
		return nil
	}
	s.zeroed = min(end+int64(len(zeroes)), s.size)
	_, err := s.file.WriteAt(zeroes[:s.zeroed-end], end)
	return err
}

// name adds a complete, synced file to the log, durably. Files have a segment's name only then,
// so a file of that name that is too short or has no header was corrupt, or has never been in use.
func (d logDir) name(temp string, seq uint64) error {
	if err := d.fs.Rename(d.path(temp), d.path(segmentName(seq))); err != nil {
		return err
	}
	//mutant:nil wal-segment-name-not-synced
	return d.fs.SyncDir(d.dir)
}

// start makes a blank segment part of the log. It syncs the header before any frame follows: a header that is not
// valid then indicates corruption if there are frames, and an unused segment if there are none.
func (d logDir) start(s *segment, h header) error {
	h.id, h.seq, h.size = d.id, s.seq, uint64(s.size)
	var block [blockBytes]byte
	h.seal(block[:])
	if _, err := s.file.WriteAt(block[:], 0); err != nil {
		return err
	}
	//mutant:nil wal-header-not-synced
	return s.file.Sync()
}
