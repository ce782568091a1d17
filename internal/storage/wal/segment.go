package wal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// segment is a file of the log: a header block, then frames, then zeros.
type segment struct {
	seq  uint64
	file vfs.File
	size int64 // in bytes; a multiple of blockBytes
	live int64 // bytes of its records that the index refers to; guarded by Log.mu
	end  int64 // end offset of its durable frames; guarded by Log.mu

	corrupt bool // guarded by Log.mu

	// zeroed is the offset up to which its blocks have been written, with data or zeros. It is owned by the appending
	// goroutine. See zeroAhead.
	zeroed int64

	// readers counts the records that are being read from the file. It is incremented under Log.mu, while the index
	// refers to the record.
	readers atomic.Int32
}

const (
	// segmentBytesDefault is a fraction of a log's growth between two snapshots. A log writes zeros only until it has
	// created all the segments that it needs at once, so smaller segments mean less zero-filling.
	segmentBytesDefault = 16 << 20
	sparesMaxDefault    = 6
	// segmentBytesSmall is the size of a segment that a caller has to wait for: the first one, and any that Append
	// creates because Prepare has not.
	segmentBytesSmall = 1 << 20
	// segmentBytesLight is the segment size while the whole log has fewer live bytes than that. Each batch takes at
	// least one block, so a log of a few small entries cycles through many segments, and would otherwise take hundreds
	// of times more space than its entries.
	segmentBytesLight = 4 << 20
	sparesMaxLight    = 2
	segmentBytesMin   = 2 * blockBytes
	segmentBytesMax   = frameBytesMax
	// fileBytesMax is the largest possible segment: a header, a checkpoint and one frame of the maximum size.
	fileBytesMax = blockBytes + 2*frameBytesMax

	segmentPrefix = "wal-"
	tempSuffix    = ".tmp"
	// zeroesBytes is how many zeros are written at a time. That covers a fraction of a second under heavy load, and
	// hundreds of syncs under light load.
	zeroesBytes = 1 << 20
	// zeroesBytesSlow replaces it where a sync takes at least slowSync. On an SD card, a frame would wait 50 ms for a
	// MiB of zeros.
	zeroesBytesSlow = 256 << 10
	slowSync        = 5 * time.Millisecond
	// unsyncedZeroesMax is the size of a part in fillZeroes. Smaller parts would double the flushes of a busy log.
	unsyncedZeroesMax = 4 * zeroesBytes
	// zeroesPieceBytes is the size of each write of zeros, unless frames are larger than a block. Linux caches a large
	// write in large folios. Each later frame would dirty a whole folio, and count as that many bytes written.
	zeroesPieceBytes = 16 << 10
	// largeFrameBytes is the mean frame size at which zero-filling stops. It would write each byte twice, for no gain
	// in throughput.
	largeFrameBytes = 32 << 10
)

func segmentName(seq uint64) string { return fmt.Sprintf("%s%016x", segmentPrefix, seq) }

// parseSegmentName is the inverse of segmentName, and accepts nothing else.
func parseSegmentName(name string) (seq uint64, ok bool) {
	seq, err := strconv.ParseUint(strings.TrimPrefix(name, segmentPrefix), 16, 64)
	return seq, err == nil && seq > 0 && name == segmentName(seq)
}

// isTempName recognizes the temporary files that a crash may leave behind.
func isTempName(name string) bool {
	return strings.HasPrefix(name, segmentPrefix) && strings.HasSuffix(name, tempSuffix)
}

// header is a segment's first block. See the package documentation for its layout.
type header struct {
	id        uint64
	seq       uint64
	size      uint64
	firstLSN  uint64 // of the segment's first frame; frames from this LSN on in earlier segments are dead
	syncedLSN uint64 // frames below it were durable once the header was
	prevCRC   uint32 // of frame firstLSN-1
}

const (
	headerMagic     = 0x6c617761736c6162 // "balsawal"
	headerVersion   = 1
	headerBytes     = 64
	headerCRCOffset = 60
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
	le.PutUint32(b[headerCRCOffset:], crc32.Checksum(b[:headerCRCOffset], castagnoli))
}

var errNoHeader = errors.New("no valid header")

// parseHeader fails with errNoHeader if b is not a valid header, and with ErrUnsupported for a newer format.
func parseHeader(b []byte) (header, error) {
	le := binary.LittleEndian
	//mutant:false 3 wal-header-checksum-ignored
	if len(b) < headerBytes || le.Uint64(b) != headerMagic ||
		le.Uint32(b[headerCRCOffset:]) != crc32.Checksum(b[:headerCRCOffset], castagnoli) {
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

// logDir creates and names the log's files.
type logDir struct {
	fs  vfs.FS
	dir string
	id  uint64
}

func (d logDir) path(name string) string { return fspath.Join(d.dir, name) }

// createBlank creates and syncs a file of zeros under a temporary name. It is preallocated, so appending to it cannot
// fail for lack of free space. Zeros were physically written up to the returned offset, which is at least zeroedMin:
// see zeroAhead.
func (d logDir) createBlank(temp string, size, zeroedMin int64) (f vfs.File, zeroed int64, err error) {
	name := d.path(temp)
	f, err = d.fs.Create(name)
	if errors.Is(err, fs.ErrExist) { // left by an earlier failure whose cleanup failed too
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
	} else if err == nil && zeroedMin > 0 {
		zeroed = zeroedMin
		_, err = f.WriteAt(zeroes[:zeroed], 0)
	}
	if err == nil {
		err = f.Sync()
	}
	if err != nil {
		// The file was never in use, so this failure does not affect the log. Free its space.
		return nil, 0, errors.Join(err, f.Close(), d.fs.Remove(name))
	}
	return f, zeroed, nil
}

// zeroes is never written to.
var zeroes [zeroesBytes]byte

// fillZeroes allocates a file's blocks on systems without preallocation. It syncs between the parts, because Append's
// syncs have to wait for all earlier writes to the disk. The caller syncs the last part.
func fillZeroes(f vfs.File, size int64) error {
	for at := int64(0); at < size; at += int64(len(zeroes)) {
		if at > 0 && at%unsyncedZeroesMax == 0 {
			if err := f.Sync(); err != nil {
				return err
			}
		}
		if _, err := f.WriteAt(zeroes[:min(int64(len(zeroes)), size-at)], at); err != nil {
			return err
		}
	}
	return nil
}

// zeroAhead writes zeros after a frame that is about to be written to s, if the frame extends past s.zeroed. The sync
// after the first write to a preallocated block also waits for the file system's journal. This way one sync pays that
// cost for many blocks, and the following frames only overwrite.
func (l *Log) zeroAhead(s *segment, at, frameBytes int64) error {
	l.meanFrame += (frameBytes - l.meanFrame) / 8
	end := at + frameBytes
	if end <= s.zeroed {
		return nil
	}
	if l.meanFrame >= largeFrameBytes {
		s.zeroed = end
		return nil
	}
	ahead := int64(zeroesBytes)
	if l.isDiskSlow() {
		ahead = zeroesBytesSlow
	}
	s.zeroed = min(end+ahead, s.size)
	piece := max(zeroesPieceBytes, 4*l.meanFrame/blockBytes*blockBytes)
	if min(ahead, s.size) <= zeroesBytesSlow { // there is less to save, and each write to a slow disk may be slow too
		piece = ahead
	}
	for ; s.zeroed-end > piece; end += piece {
		if _, err := s.file.WriteAt(zeroes[:piece], end); err != nil {
			return err
		}
	}
	_, err := s.file.WriteAt(zeroes[:s.zeroed-end], end)
	return err
}

// noteSync adds the latency of a frame's sync to the moving average.
func (l *Log) noteSync(took time.Duration) {
	mean := cmp.Or(l.meanSync.Load(), int64(took))
	l.meanSync.Store(mean + (int64(took)-mean)/8)
}

// isDiskSlow is false without Options.Took, because the log then reads no clock.
func (l *Log) isDiskSlow() bool { return time.Duration(l.meanSync.Load()) >= slowSync }

// install durably renames a complete, synced file to its segment name. No file gets such a name earlier, so a segment
// that is too short or has no header is corrupt, or has never been in use.
func (d logDir) install(temp string, seq uint64) error {
	if err := d.fs.Rename(d.path(temp), d.path(segmentName(seq))); err != nil {
		return err
	}
	//mutant:nil wal-segment-name-not-synced
	return d.fs.SyncDir(d.dir)
}

// start makes a blank segment part of the log. It syncs the header before any frame is written, so an invalid header
// means corruption if there are frames, and an unused segment if there are none.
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
