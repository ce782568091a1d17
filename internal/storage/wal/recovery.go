package wal

import (
	"errors"
	"fmt"
	"io"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/badsector"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// recovery rebuilds a log from its files, and decides whether invalid bytes are an interrupted write or corruption. The
// package documentation has the argument. Nothing on disk changes before that decision.
type recovery struct {
	log      *Log
	segments []*segmentFile // in use, by seq
	spare    *segmentFile   // the next segment, prepared or left by an interrupted rotation; may be nil
	temps    []string       // names of leftover temporary files
	opened   []vfs.File

	b   []byte // the loaded prefix of the current segment
	lsn uint64 // of the next frame
	crc uint32 // of the last frame

	// pending is the last frame read. It is applied once a later write proves that it was durable. The frame that is
	// still pending at the end may be valid only in the page cache, so resume rewrites it.
	pending *pendingFrame
}

// segmentFile is a segment file found during recovery.
type segmentFile struct {
	segment
	header header
	valid  bool // the header is valid
}

type pendingFrame struct {
	frame
	payload      []byte
	in           *segmentFile // where it was read
	at           int64
	offset       int64 // its offset from now on, in segment seq
	isCheckpoint bool  // it is the first frame of its segment
}

// RecoveredPosition returns the Position that Open found. Open may rewrite the last batch at the next position.
func (l *Log) RecoveredPosition() uint64 { return l.recovered }

func (r *recovery) run() error {
	reusable, err := r.read()
	if err != nil {
		return err
	}
	end := r.lsn
	if err := r.resume(reusable); err != nil {
		return err
	}
	r.log.recovered = min(end, r.log.lsn) - 1
	r.log.position.Store(r.log.lsn - 1)
	return r.log.createSummaries()
}

// read reads the log without applying the pending frame or changing the disk. reusable means that there is a blank
// segment.
func (r *recovery) read() (reusable bool, err error) {
	r.lsn++ // the first frame of a new log
	files, err := r.list()
	if err != nil {
		return false, err
	}
	if err := r.checkHeaders(files); err != nil {
		return false, err
	}
	if len(r.segments) > 0 {
		r.lsn, r.crc = r.segments[0].header.firstLSN, r.segments[0].header.prevCRC
	}
	if err := r.readSegments(); err != nil {
		return false, err
	}
	if reusable, err = r.checkSpare(); err != nil {
		return false, err
	}
	return reusable, r.checkSummary()
}

// list opens the files with a segment's name and reads their headers.
func (r *recovery) list() ([]*segmentFile, error) {
	l := r.log
	names, err := l.fs.List(l.dir)
	if err != nil {
		return nil, fmt.Errorf("wal: %w", err)
	}
	var files []*segmentFile
	for _, name := range names {
		isSummary := l.options.OwnDisk && name == localSummaryName // needed until it is replaced
		if isTempName(name) && !isSummary {
			r.temps = append(r.temps, name)
		}
		seq, ok := parseSegmentName(name)
		if !ok {
			continue
		}
		file, err := l.fs.Open(l.path(name))
		if err != nil {
			return nil, fmt.Errorf("wal: %w", err)
		}
		r.opened = append(r.opened, file)
		f := &segmentFile{segment: segment{seq: seq, file: file}}
		if err := r.readHeader(f); err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

func (r *recovery) readHeader(f *segmentFile) error {
	l := r.log
	size, err := f.file.Size()
	if err != nil {
		return fmt.Errorf("wal: %w", err)
	}
	if size > fileBytesMax {
		return r.corrupt(f, 0, fmt.Sprintf("the file has %d bytes, more than the maximum segment size", size))
	}
	f.size = size
	b := make([]byte, min(blockBytes, size))
	if err := r.readAt(f, b, 0); err != nil {
		return err
	}
	f.header, err = parseHeader(b)
	name := l.path(segmentName(f.seq))
	switch {
	case errors.Is(err, errNoHeader):
		return nil
	case err != nil:
		return fmt.Errorf("wal: %s: %w", name, err)
	case f.header.id != l.id:
		return condition.New(condition.ForeignFiles, fmt.Errorf("wal: %s belongs to log %x, not %x: it is from "+
			"another member's data directory", name, f.header.id, l.id), nil)
	case f.header.seq != f.seq:
		return r.corrupt(f, 0, fmt.Sprintf("the file is a renamed copy of %s", segmentName(f.header.seq)))
	case f.header.size != uint64(size):
		return r.corrupt(f, 0, fmt.Sprintf("the file has %d bytes instead of %d", size, f.header.size))
	}
	f.valid = true
	return nil
}

// readAt fills b. A bad sector is corruption even after the last valid frame, because it may hold the next one.
func (r *recovery) readAt(f *segmentFile, b []byte, offset int64) error {
	err := readFull(f.file, b, offset)
	if err == nil {
		return nil
	}
	if badsector.Confirm(r.log.fs, r.path(f), b, offset, err) {
		return r.corrupt(f, offset, err.Error())
	}
	return fmt.Errorf("wal: %w", err)
}

func readFull(f vfs.File, b []byte, offset int64) error {
	n, err := f.ReadAt(b, offset)
	if errors.Is(err, io.EOF) && n == len(b) {
		return nil
	}
	return err
}

// checkHeaders determines which segments are in use. One more, prepared but unused, may follow them.
func (r *recovery) checkHeaders(files []*segmentFile) error {
	used := 0
	for i, f := range files {
		if f.valid {
			used = i + 1
		}
		if i > 0 && f.seq != files[i-1].seq+1 {
			return r.corrupt(f, 0, fmt.Sprintf("the previous segment, %s, is missing", segmentName(f.seq-1)))
		}
	}
	for i, f := range files {
		switch {
		case f.valid && (f.header.firstLSN == 0 || f.header.firstLSN == 1 && f.header.prevCRC != 0):
			return r.corrupt(f, 0, fmt.Sprintf("the header has a valid checksum but is inconsistent: it starts at "+
				"frame 1, yet continues frame %d with checksum %x",
				f.header.firstLSN-1, f.header.prevCRC))
		case f.valid:
		case i == 0:
			return r.corrupt(f, 0, "invalid header in the oldest segment")
		case i < len(files)-1:
			return r.corrupt(f, 0, "invalid header, although a later segment exists")
		}
	}
	if used > 0 {
		r.log.firstSeq = files[0].seq
	}
	r.segments = files[:used]
	for _, f := range r.segments {
		r.log.segments = append(r.log.segments, &f.segment)
	}
	if used < len(files) {
		r.spare = files[used]
	}
	return nil
}

// loadBytes is how much of a segment is read at a time. The data is then still in the CPU cache for checksumming, the
// kernel reads ahead meanwhile, and the unused end of a segment is not read.
const loadBytes = 256 << 10

// load extends r.b to at least the offset end of a segment. r.b must be empty, or a prefix of that segment.
func (r *recovery) load(f *segmentFile, end int64) error {
	loaded := int64(len(r.b))
	if loaded >= min(end, f.size) {
		return nil
	}
	if int64(cap(r.b)) < f.size {
		r.b = make([]byte, 0, f.size)
	}
	r.b = r.b[:min(max(end, loaded+loadBytes), f.size)]
	return r.readAt(f, r.b[loaded:], loaded)
}

// loadFrame loads as much as the frame at an offset claims to have, and returns the bytes from there on.
func (r *recovery) loadFrame(f *segmentFile, at int64) ([]byte, error) {
	err := r.load(f, at+frameHeaderBytes)
	if err == nil {
		err = r.load(f, at+claimedBytes(r.b[min(at, f.size):]))
	}
	return r.b[min(at, int64(len(r.b))):], err
}

// readSegments reads all frames, and reports progress to Options.Recovering.
func (r *recovery) readSegments() error {
	var done, total int64
	for _, f := range r.segments {
		total += f.size
	}
	for i, f := range r.segments {
		if err := r.readSegment(i); err != nil {
			return err
		}
		if done += f.size; r.log.options.Recovering != nil {
			r.log.options.Recovering(done, total)
		}
	}
	return nil
}

// readSegment reads the frames of segment i.
func (r *recovery) readSegment(i int) error {
	f := r.segments[i]
	r.b = r.b[:0]
	last := i == len(r.segments)-1
	at := int64(blockBytes)
	for last || r.lsn < r.segments[i+1].header.firstLSN {
		b, err := r.loadFrame(f, at)
		if err != nil {
			return err
		}
		fr, payload, ok := parseFrame(b, f.seq, r.log.seed)
		if !ok || fr.lsn != r.lsn || fr.prevCRC != r.crc {
			if err := r.checkEnd(i, at); err != nil {
				return err
			}
			break
		}
		h := &pendingFrame{frame: fr, payload: payload, in: f, at: at, offset: at}
		h.isCheckpoint = at == blockBytes && fr.lsn > 1
		if err := r.setPending(h); err != nil {
			return err
		}
		at += fr.bytes()
	}
	f.end = at
	f.zeroed = at // later blocks may be only preallocated, which matters when the segment is recycled
	if !last {
		next := r.segments[i+1]
		if next.header.firstLSN != r.lsn || next.header.prevCRC != r.crc {
			return r.corrupt(next, 0, fmt.Sprintf("it continues frame %d, but %s ends with a different frame %d",
				next.header.firstLSN-1, segmentName(f.seq), r.lsn-1))
		}
		return r.applyPending() // a segment is started only when all earlier frames are durable
	}
	if r.pending != nil && r.pending.lsn < f.header.syncedLSN {
		return r.applyPending()
	}
	if r.pending != nil {
		r.pending.payload = append([]byte(nil), r.pending.payload...) // r.b will be reused
	}
	return nil
}

// setPending applies the previous frame, which h proves durable, and makes h the pending frame.
func (r *recovery) setPending(h *pendingFrame) error {
	if err := r.applyPending(); err != nil {
		return err
	}
	if h.flags != 0 {
		return fmt.Errorf("wal: %s at offset %d: %w: frame flags %x", r.path(h.in), h.at, ErrUnsupported, h.flags)
	}
	r.pending, r.lsn, r.crc = h, h.lsn+1, h.crc
	return nil
}

// checkEnd is called where the frames of segment i end: there is no frame r.lsn at offset at. It returns an error if
// that frame was once durable, and nil if its write was interrupted or never started.
func (r *recovery) checkEnd(i int, at int64) error {
	f := r.segments[i]
	if err := r.load(f, f.size); err != nil {
		return err
	}
	if i < len(r.segments)-1 {
		next := r.segments[i+1]
		return r.corruptionError(f, at, fmt.Sprintf("there is no valid frame %d, though %s continues frame %d",
			r.lsn, segmentName(next.seq), next.header.firstLSN-1))
	}
	if i == 0 && at == blockBytes && r.lsn > 1 {
		return r.corruptionError(f, at,
			fmt.Sprintf("there is no valid frame %d, though it is the checkpoint of segments that were removed", r.lsn))
	}
	if f.header.syncedLSN > r.lsn {
		return r.corruptionError(f, at, fmt.Sprintf(
			"there is no valid frame %d, though the segment was created with it",
			r.lsn))
	}
	//mutant:false wal-corruption-taken-for-torn-write
	if p, later := r.nextFrame(f, at, r.lsn); p >= 0 {
		return r.corruptionError(f, at, fmt.Sprintf("there is no valid frame %d, "+
			"though frame %d at offset %d was written after it", r.lsn, later.lsn, p))
	}
	return nil
}

// nextFrame finds the first valid frame at or after offset at whose LSN is at least lsn. It checks every block, because
// the length of a corrupt frame cannot be trusted.
func (r *recovery) nextFrame(f *segmentFile, at int64, lsn uint64) (int64, frame) {
	for ; at < f.size; at += blockBytes {
		if fr, _, ok := parseFrame(r.b[at:], f.seq, r.log.seed); ok && fr.lsn >= lsn {
			return at, fr
		}
	}
	return -1, frame{}
}

// checkSpare checks the segment after the last one in use. Its header was never durable, so it must hold no frames of
// its own, only stale ones from before it was recycled. reusable means that it exists and can be reused.
func (r *recovery) checkSpare() (reusable bool, err error) {
	f := r.spare
	if f == nil {
		return false, nil
	}
	r.b = r.b[:0]
	if err := r.load(f, f.size); err != nil {
		return false, err
	}
	//mutant:false wal-corrupt-header-taken-for-unused
	if p, fr := r.nextFrame(f, blockBytes, 0); p >= 0 {
		return false, r.corruptionError(f, 0,
			fmt.Sprintf("invalid header, although frame %d at offset %d was written after it", fr.lsn, p))
	}
	return f.size >= segmentBytesMin && f.size%blockBytes == 0, nil
}

// applyPending adds the records of the pending frame to the index.
func (r *recovery) applyPending() error {
	h := r.pending
	if h == nil {
		return nil
	}
	r.pending = nil
	rest := h.payload
	group := raft.GroupID(0)
	for n := uint32(0); n < h.records; n++ {
		record := rest
		rec, left, err := wire.DecodeRecord(rest)
		if errors.Is(err, wire.ErrRecordKind) {
			return fmt.Errorf("wal: %s at offset %d: %w: %w", r.path(h.in), h.at, ErrUnsupported, err)
		}
		if err != nil {
			return r.corrupt(h.in, h.at, fmt.Sprintf("frame %d has a valid checksum but cannot be decoded: %v",
				h.lsn, err))
		}
		at := h.offset + frameHeaderBytes + int64(len(h.payload)-len(rest))
		switch {
		case !h.isCheckpoint:
			err = r.log.restore(&rec, h.seq, at, record[:len(record)-len(left)])
		case n > 0 && rec.Group <= group:
			err = fmt.Errorf("group %d follows group %d in a checkpoint", rec.Group, group)
		case h.in == r.segments[0]:
			err = r.log.restoreGroup(&rec)
		default:
			err = r.log.verifyCheckpoint(&rec)
		}
		if err != nil {
			return r.corrupt(h.in, h.at, fmt.Sprintf("frame %d has a valid checksum but is inconsistent: %v",
				h.lsn, err))
		}
		group, rest = rec.Group, left
	}
	if h.isCheckpoint && h.records != r.log.groupCount() {
		return r.corrupt(h.in, h.at, fmt.Sprintf("frame %d has a valid checksum but is inconsistent: its checkpoint "+
			"has %d of %d groups", h.lsn, h.records, r.log.groupCount()))
	}
	if len(rest) > 0 {
		return r.corrupt(h.in, h.at,
			fmt.Sprintf("frame %d has a valid checksum but %d trailing bytes", h.lsn, len(rest)))
	}
	return nil
}

func (r *recovery) path(f *segmentFile) string { return r.log.path(segmentName(f.seq)) }

// closeFiles closes all opened files after a failure.
func (r *recovery) closeFiles() {
	for _, f := range r.opened {
		f.Close()
	}
}
