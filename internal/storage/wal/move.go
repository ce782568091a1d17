package wal

import (
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// A mostly idle group would pin the segment that holds its entries, and all newer ones, forever. So the live entries of
// the oldest segment are moved to the end of the log if some run of at least pinnedMin oldest segments is less than
// 1/liveDivisor live.
//
// With that many segments, this bounds the size of all but the last one to liveDivisor times their live bytes, and
// moves far less than it frees. A busy log that compacts its prefix is unaffected: only its oldest segment is partly
// dead, and soon it is entirely dead.
const (
	liveDivisor = 5
	pinnedMin   = 2
	// A frame of moved entries is limited to about 1/moveFrameDivisor of a segment, because Append waits while it is
	// written.
	moveFrameDivisor = 256
)

// move re-appends the live entries of the oldest segment, if there are few. To keep pace, each call moves about as many
// bytes as were appended since the previous one.
func (l *Log) move() (err error) {
	var refs []recordRef
	frameBytes := l.options.SegmentBytes / moveFrameDivisor
	if _, evacuating := l.Evacuating(); evacuating {
		if refs, err = l.evacuable(); err != nil {
			return err
		}
	} else if l.options.BytesMax > 0 {
		refs, frameBytes = l.movableForBudget(), budgetFrameBytes
	} else {
		refs = l.movable(max(frameBytes, int64(l.Stats().Written-l.moveMark)))
	}
	for len(refs) > 0 {
		n, bytes := 0, int64(0)
		for n < len(refs) && (n == 0 || bytes+int64(refs[n].length) <= frameBytes) {
			bytes += int64(refs[n].length)
			n++
		}
		if ok, err := l.moveRecords(refs[:n]); err != nil || !ok {
			return err
		}
		refs = refs[n:]
	}
	l.moveMark = l.Stats().Written
	return nil
}

// movable lists up to about bytesMax bytes of the oldest segment's records, if moving is worthwhile. The segment need
// not be pinned, because only Prepare reclaims segments.
func (l *Log) movable(bytesMax int64) []recordRef {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if !l.isWorthMoving() {
		return nil
	}
	return l.recordsIn(l.segments[0], bytesMax)
}

func (l *Log) recordsIn(seg *segment, bytesMax int64) (refs []recordRef) {
	bytes := int64(0)
	for _, g := range l.order {
		for k, s := range g.spans {
			if l.segmentOf(s) != seg {
				continue
			}
			refs = append(refs, recordRef{span: s, group: g.id, segment: seg, last: g.end(k)})
			if bytes += int64(s.length); bytes >= bytesMax {
				return refs
			}
		}
	}
	return refs
}

func (l *Log) isWorthMoving() bool {
	bytes, live := int64(0), int64(0)
	for i, s := range l.segments[:len(l.segments)-1] {
		bytes += s.size
		live += s.live
		if i+1 >= pinnedMin && live*liveDivisor < bytes {
			return true
		}
	}
	return false
}

// moveRecords moves the records' live entries in one frame, and reports whether there was space for it. Moving never
// creates a segment, because a failure to create one would stop the log.
func (l *Log) moveRecords(refs []recordRef) (ok bool, err error) {
	entries := make([][]raft.Entry, len(refs))
	for i, p := range refs {
		if entries[i], err = p.read(l.logDir); l.tolerates(p.segment, err) {
			return false, nil
		} else if err != nil {
			return false, l.fail(err)
		}
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.failure(); err != nil {
		return false, err
	}
	l.resetBuf()
	l.staged = l.staged[:0]
	for i, p := range refs {
		l.encodeMoved(p, entries[i])
	}
	if len(l.staged) == 0 {
		return true, nil
	}
	size := roundUp(int64(len(l.buf)))
	if !l.hasSpace(size) {
		clear(l.staged) // do not retain the entries
		return false, nil
	}
	if err := l.commit(uint32(len(l.staged))); err != nil {
		return false, err
	}
	l.mu.Lock()
	l.stats.Moved += uint64(size)
	l.mu.Unlock()
	return true, nil
}

// encodeMoved appends a moved record with p's live entries to buf, if the index still refers to p.
func (l *Log) encodeMoved(p recordRef, es []raft.Entry) {
	g := l.groups[p.group]
	if g == nil {
		return // it was removed
	}
	k := g.find(p.first)
	if k < 0 || g.spans[k] != p.span {
		return
	}
	es = es[max(p.first, g.first)-p.first : g.end(k)-p.first+1]
	start := len(l.buf)
	l.buf = wire.AppendMovedRecord(l.buf, g.id, es)
	l.stageEntries(g, wire.RecordMoved, es, start)
}

// hasSpace reports whether a frame of frameBytes fits into the current segment or the prepared one. If not, a log with
// a budget prepares a larger one: an entry that exceeds the segment size would otherwise pin all segments.
func (l *Log) hasSpace(frameBytes int64) bool {
	if l.offset+frameBytes <= l.tail.size {
		return true
	}
	checkpoint, _ := l.encodeCheckpoint()
	size := blockBytes + roundUp(int64(len(checkpoint))) + frameBytes
	l.rotation.Lock()
	defer l.rotation.Unlock()
	fits := l.next != nil && size <= l.next.size
	if _, evacuating := l.Evacuating(); !fits && (l.options.BytesMax > 0 || evacuating) {
		l.sizeNeeded = size
	}
	return fits
}
