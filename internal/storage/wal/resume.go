package wal

import (
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/vfs"
)

// resume makes the log ready for appends, in a new segment that starts with a checkpoint and a copy of the pending
// frame. It never appends after a possibly torn frame, because leftover bytes of the torn write could become part of
// the chain again.
func (r *recovery) resume(reusable bool) error {
	l := r.log
	if h := r.pending; h != nil && (h.isCheckpoint || h.records == 0) {
		// No copy is needed: the new segment has its own checkpoint, and also confirms that the previous frame was
		// durable.
		if err := r.applyPending(); err != nil {
			return err
		}
		r.lsn, r.crc = h.lsn, h.prevCRC
	}
	cut := header{firstLSN: r.lsn, prevCRC: r.crc}
	if r.pending != nil {
		cut = header{firstLSN: r.pending.lsn, prevCRC: r.pending.prevCRC}
	}
	seq := uint64(1)
	if n := len(r.segments); n > 0 {
		last := r.segments[n-1]
		seq = last.seq + 1
		checkpoints := min(last.header.firstLSN-1, 1) // 0 or 1
		if cut.firstLSN <= last.header.firstLSN+checkpoints {
			// It holds nothing before the cut, so nothing proves that its header is durable, and a later segment could
			// survive a crash without it. Replacing it also keeps each restart from adding a segment.
			seq, r.segments = last.seq, r.segments[:n-1]
			cut = header{firstLSN: last.header.firstLSN, prevCRC: last.header.prevCRC}
		}
	}
	s := &segment{seq: seq}
	l.segments = append(l.segments[:len(r.segments)], s)
	l.lsn, l.crc = cut.firstLSN, cut.prevCRC
	frames, err := r.firstFrames(s)
	if err != nil {
		return err
	}
	if lost := l.missing(); len(lost) > 0 {
		oldest := l.path(segmentName(l.firstSeq))
		return &CorruptError{
			File: oldest, Reason: "earlier segments are missing and still needed", Lost: lost,
		}
	}
	//mutant:skip wal-recovered-tail-not-sealed
	//mutant:stale 3 l.lsn wal-recovered-tail-sealed-too-early
	cut.syncedLSN = l.lsn
	if err := r.makeSegment(s, cut, frames, reusable); err != nil {
		return fmt.Errorf("wal: create %s: %w", l.path(segmentName(seq)), err)
	}
	l.tail, l.offset = s, blockBytes+int64(len(frames))
	s.end = l.offset
	l.stats.Syncs++
	return nil
}

// firstFrames builds the initial frames of segment s, and applies the pending frame.
func (r *recovery) firstFrames(s *segment) (frames []byte, err error) {
	l := r.log
	if l.lsn > 1 {
		b, records := l.encodeCheckpoint()
		frames = l.seal(s, b, records)
	}
	//mutant:false wal-last-frame-dropped
	if h := r.pending; h != nil {
		b := append(make([]byte, frameHeaderBytes), h.payload...)
		h.seq, h.offset = s.seq, blockBytes+int64(len(frames))
		frames = append(frames, l.seal(s, b, h.records)...)
		err = r.applyPending()
	}
	return frames, err
}

// makeSegment writes and syncs s before it renames it, so that until then recovery would find the log unchanged.
func (r *recovery) makeSegment(s *segment, h header, frames []byte, reusable bool) error {
	const temp = segmentPrefix + "open" + tempSuffix
	l := r.log
	for _, name := range r.temps {
		if err := l.fs.Remove(l.path(name)); err != nil {
			return err
		}
	}
	s.size = max(min(segmentBytesSmall, l.options.SegmentBytes), blockBytes+int64(len(frames)))
	if err := r.makeBlank(s, temp, reusable); err != nil {
		return err
	}
	if len(frames) > 0 {
		if _, err := s.file.WriteAt(frames, blockBytes); err != nil {
			return err
		}
	}
	//mutant:earlier wal-recovered-frames-written-after-the-sync
	if err := l.start(s, h); err != nil {
		return err
	}
	if r.spare != nil && r.spare.seq != s.seq { // it is torn, or too small
		if err := l.fs.Remove(r.path(r.spare)); err != nil {
			return err
		}
	}
	r.closeOthers() // s may replace one of them, which fails on some file systems while it is open
	return l.install(temp, s.seq)
}

// makeBlank gives s a zeroed file named temp of at least s.size bytes, reusing the spare segment if possible.
func (r *recovery) makeBlank(s *segment, temp string, reusable bool) (err error) {
	l := r.log
	if reusable && r.spare.size >= s.size {
		s.file, s.size = r.spare.file, r.spare.size
		if err := l.fs.Rename(r.path(r.spare), l.path(temp)); err != nil {
			return err
		}
		r.spare = nil
		// Otherwise a crash could restore the old name of a file that is partly rewritten as another segment.
		//mutant:nil wal-spare-rename-not-synced
		return l.fs.SyncDir(l.dir)
	}
	if s.file, s.zeroed, err = l.createBlank(temp, s.size, 0); err == nil {
		r.opened = append(r.opened, s.file)
	}
	return err
}

// closeOthers closes the files that are not part of the log.
func (r *recovery) closeOthers() {
	for _, f := range r.opened {
		if !slices.ContainsFunc(r.log.segments, func(s *segment) bool { return s.file == vfs.File(f) }) {
			f.Close() // it was only read, so the error does not matter
		}
	}
}
