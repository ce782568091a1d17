package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/balsa-raft/balsa/vfs"
)

const (
	// segmentGrowth is the maximum factor by which a segment exceeds the previous one. A log starts small: most logs
	// need no more, and without preallocation a caller has to wait for the zero-filling.
	segmentGrowth = 4
	// prepareTries is how many times Prepare retries a failed segment creation while one segment fills up.
	prepareTries = 8
)

// spare is a recycled segment file. It has the full size and a durably cleared header. Its old frames cannot be
// mistaken for new ones, because they carry the number of the segment that they were written to.
type spare struct {
	temp string // its name
	file vfs.File
	size int64

	zeroed int64 // see segment.zeroed
}

// Prepare does background maintenance. It moves the few live entries out of the oldest segment, reclaims the oldest
// segments that have no live entries, and prepares the next segment, so that Append need not wait for one.
//
// Call it every few batches, or the log keeps growing, and when an idle log is Reclaimable. It is cheap if there is
// nothing to do. Otherwise it blocks for as long as writing a segment takes, without blocking Append. With
// Options.BytesMax, call it again for as long as it changes Stats.Moved or Stats.Bytes.
//
// If the error wraps ErrFailed, the log has stopped. After any other error, such as a full disk, the log continues
// while its current segment has free space, and later calls return the same error until a retry is due.
func (l *Log) Prepare() error {
	l.preparing.Lock()
	defer l.preparing.Unlock()
	if err := l.failure(); err != nil {
		return err
	}
	l.sizeNeeded = 0
	if err := l.move(); err != nil {
		return err
	}
	if err := l.reclaim(); err != nil {
		return err
	}
	return l.prepareNext()
}

// reclaim removes the oldest segments that have no live entries. Each removal is durable before the next, because
// recovery treats a gap as corruption. The groups' other state survives in the checkpoint of every later segment.
func (l *Log) reclaim() error {
	for s := l.detachDead(); s != nil; s = l.detachDead() {
		l.prepareErr = nil // there may be free space now
		var err error
		if l.wantsSpare(s) {
			err = l.recycle(s)
		} else {
			err = l.remove(s)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Reclaimable reports whether Prepare would reclaim a segment now. That can become true without an Append: a segment
// that is being read stays until the read ends, and so do all later ones.
func (l *Log) Reclaimable() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.isOldestDead()
}

// isOldestDead reports whether the oldest segment has no live entries and no readers. The last segment is never dead,
// so the next segment's checkpoint is durable.
func (l *Log) isOldestDead() bool {
	s := l.segments[0]
	//mutant:true 2 wal-live-segment-removed
	//mutant:true 3 wal-segment-recycled-during-a-read
	return len(l.segments) > 1 && s.live == 0 && s.readers.Load() == 0
}

// detachDead removes the oldest segment from the index if it is dead.
func (l *Log) detachDead() *segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.isOldestDead() {
		return nil
	}
	s := l.segments[0]
	l.segments = slices.Delete(l.segments, 0, 1)
	return s
}

func (l *Log) wantsSpare(s *segment) bool {
	size, sparesMax := l.options.SegmentBytes, l.options.SparesMax
	if l.isLight() {
		size, sparesMax = segmentBytesLight, min(sparesMax, sparesMaxLight)
	}
	size = max(size, l.minSegmentBytes())
	l.rotation.Lock()
	defer l.rotation.Unlock()
	ready := len(l.spares)
	if l.next != nil {
		ready++
	}
	l.mu.RLock()
	defer l.mu.RUnlock()
	return !s.corrupt && s.size == size && ready < sparesMax
}

// isLight reports whether the log has so little live data that smaller segments suffice.
func (l *Log) isLight() bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.options.SegmentBytes > segmentBytesLight && l.live < segmentBytesLight
}

// remove deletes a segment that was removed from the index.
func (l *Log) remove(s *segment) error {
	err := s.file.Close()
	if err == nil {
		err = l.unlink(s)
	}
	if err == nil {
		//mutant:skip wal-removal-not-synced
		err = l.fs.SyncDir(l.dir)
	}
	if err != nil {
		return l.fail(err)
	}
	l.mu.Lock()
	l.stats.Removed++
	l.mu.Unlock()
	return nil
}

// recycle turns a segment that was removed from the index into a spare. It renames the file before it clears the
// header, so that no segment ever lacks one. The header is cleared before the file can get a new segment name.
func (l *Log) recycle(s *segment) error {
	temp := segmentName(s.seq) + tempSuffix
	err := l.fs.Rename(l.path(segmentName(s.seq)), l.path(temp))
	if errors.Is(err, fs.ErrNotExist) {
		return l.remove(s)
	}
	if err == nil {
		err = l.fs.SyncDir(l.dir)
	}
	if err != nil {
		return l.fail(errors.Join(err, s.file.Close()))
	}
	if _, err = s.file.WriteAt(zeroBlock[:], 0); err == nil {
		//mutant:skip wal-spare-keeps-its-header
		err = s.file.Sync()
	}
	if err != nil {
		// The file is no longer part of the log, so this failure does not stop the log.
		return fmt.Errorf("wal: reuse a segment: %w", errors.Join(err, s.file.Close(), l.fs.Remove(l.path(temp))))
	}
	l.rotation.Lock()
	l.spares = append(l.spares, spare{temp: temp, file: s.file, size: s.size, zeroed: s.zeroed})
	l.rotation.Unlock()
	l.mu.Lock()
	l.stats.Recycled++
	l.mu.Unlock()
	return nil
}

// prepareNext prepares the next segment if there is none, or if it is too small for the entries to be moved.
func (l *Log) prepareNext() error {
	l.rotation.Lock()
	ready, tailBytes := l.next != nil && l.next.size >= l.sizeNeeded, l.tail.size
	var s spare
	if n := len(l.spares); !ready && n > 0 && l.spares[n-1].size >= l.sizeNeeded {
		s, l.spares = l.spares[n-1], l.spares[:n-1]
	}
	l.rotation.Unlock()
	if ready {
		return nil
	}
	if s.file == nil {
		var err error
		if s, err = l.makeSpare(tailBytes); err != nil {
			return err
		}
	}
	l.rotation.Lock()
	defer l.rotation.Unlock()
	if small := l.next; small != nil {
		l.next = nil
		if err := small.file.Close(); err != nil {
			return l.fail(errors.Join(err, s.file.Close()))
		}
	}
	seq := l.tail.seq + 1
	if err := l.install(s.temp, seq); errors.Is(err, fs.ErrNotExist) {
		return s.file.Close() // the spare was deleted, and the next call makes another one
	} else if err != nil {
		// The directory's durable state is now unknown, and a successful retry would not prove anything.
		return l.fail(errors.Join(err, s.file.Close()))
	}
	l.next = &segment{seq: seq, file: s.file, size: s.size, zeroed: s.zeroed}
	return nil
}

// makeSpare creates a new file, unless the last attempt failed and too little was appended since.
func (l *Log) makeSpare(tailBytes int64) (s spare, err error) {
	written := l.Stats().Written
	if l.prepareErr != nil && written-l.prepareFailed < uint64(tailBytes/prepareTries) {
		return spare{}, l.prepareErr
	}
	s = spare{temp: segmentPrefix + "prepare" + tempSuffix, size: min(segmentGrowth*tailBytes, l.options.SegmentBytes)}
	if l.isLight() {
		s.size = min(s.size, segmentBytesLight)
	}
	s.size = max(s.size, l.sizeNeeded, l.minSegmentBytes())
	if l.isDiskSlow() { // or the rotation would wait for the zeros, and twice for the file system's journal
		s.zeroed = min(zeroesBytesSlow, s.size)
	}
	if s.file, s.zeroed, err = l.createBlank(s.temp, s.size, s.zeroed); err != nil {
		l.prepareErr, l.prepareFailed = fmt.Errorf("wal: prepare a segment: %w", err), written
		return spare{}, l.prepareErr
	}
	l.prepareErr = nil
	return s, nil
}

// rotate starts the next segment, with space for a frame of frameBytes. The segment joins the log once its checkpoint
// is durable; only then can earlier segments be reclaimed.
func (l *Log) rotate(frameBytes int64) error {
	var checkpoint []byte
	var records uint32
	if l.lsn > 1 {
		checkpoint, records = l.encodeCheckpoint()
	}
	l.rotation.Lock()
	defer l.rotation.Unlock()
	s := l.next
	//mutant:later 2 wal-failed-segment-stays-prepared
	l.next = nil // first, because a failure can leave it closed or half initialized
	if size := blockBytes + roundUp(int64(len(checkpoint))) + frameBytes; s == nil || s.size < size {
		var err error
		if s, err = l.replaceNext(s, max(size, min(segmentBytesSmall, l.options.SegmentBytes))); err != nil {
			return err
		}
	}
	//mutant:later 2 wal-checkpoint-before-the-header
	if err := l.start(s, header{firstLSN: l.lsn, syncedLSN: l.lsn, prevCRC: l.crc}); err != nil {
		return err
	}
	offset := int64(blockBytes)
	if checkpoint != nil {
		b, err := l.put(s, offset, checkpoint, records)
		if err != nil {
			return err
		}
		offset += int64(len(b))
	}
	l.tail, l.offset = s, offset
	l.mu.Lock()
	l.segments = append(l.segments, s)
	l.stats.Syncs++
	l.mu.Unlock()
	return nil
}

// replaceNext creates the next segment while Append waits. A prepared segment that is too small is replaced, not
// extended: after a failure it would be unknown whether its new size is durable.
func (l *Log) replaceNext(prepared *segment, size int64) (*segment, error) {
	const temp = segmentPrefix + "append" + tempSuffix
	if prepared != nil {
		if err := prepared.file.Close(); err != nil {
			return nil, err
		}
	}
	f, zeroed, err := l.createBlank(temp, size, 0)
	if err != nil {
		return nil, err
	}
	seq := l.tail.seq + 1
	if err := l.install(temp, seq); err != nil {
		f.Close()
		return nil, err
	}
	return &segment{seq: seq, file: f, size: size, zeroed: zeroed}, nil
}
