package archive

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// shipper uploads the log, and owns the cursor. StepLog drives it. StepFull only calls put and addFull.
type shipper struct {
	*shared
	hasUnreadSegment bool       // the last segment was uploaded, but could not be read back: see putSegment
	lastGap          raft.Index // the cursor's index when the last gap was reported
	uploads          uploads    // has its own mutex

	// Guarded by mu.
	cursor     cursor // changes only in move
	restorable Point  // the newest entry that a restore reaches; move derives it from the cursor
	logBytes   int64  // archived since the last full backup
	err        error  // of the last StepLog
}

// cursor is the position at which the uploader continues a history. A leader moves it by its uploads, and a follower by
// what it learns of them. The member may compact its log before shipped. For example:
//
//	state                                        full.Last   shipped   gapEnd   isRestorable
//	a new history, before its first full backup  0           0         0        false
//	usual                                        100         250       0        true
//	a full backup has overtaken the log          400         250       0        true
//	entries 251 to 600 were compacted too early  100         600       600      false
//	the next full backup has ended that gap      700         600       600      true
//
// While it is not restorable, the leader takes a full backup: see fullTaker.dueReason.
//
// Invariant: shipped advances only over entries for which a segment, a full backup or the record of a gap is stored.
// Otherwise the members could compact entries that the archive lacks, and nothing would show it.
type cursor struct {
	term     raft.Term  // the term in which this member acquired the history as the leader; else zero
	full     header     // the newest manifest; a template with index zero before the first
	manifest string     // its name
	shipped  position   // the log is archived up to here
	key      string     // key ID of the last object that locate read
	gapEnd   raft.Index // only a full backup at this index or later is continued by the log; zero without a gap
}

// isRestorable reports whether the archived log continues a full backup.
func (c *cursor) isRestorable() bool { return c.full.Last.Index >= max(c.gapEnd, 1) }

func (s *shipper) current() cursor {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cursor
}

// hasAcquired reports whether this member has acquired its history as the leader of term. The caller holds mu.
func (s *shipper) hasAcquired(term raft.Term) bool { return term != 0 && term == s.cursor.term }

// isArchiving is hasAcquired for a history that is restorable, and whose last step has succeeded. The caller holds mu.
func (s *shipper) isArchiving(term raft.Term) bool {
	return s.hasAcquired(term) && s.cursor.isRestorable() && s.err == nil
}

func (s *shipper) isFailing() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err != nil
}

// move calls change with mu held. Then it derives the newest restorable entry from the cursor, and lets the member
// compact what is archived.
func (s *shipper) move(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &s.cursor
	history := c.full.History
	change()
	newest := c.full.Last
	if c.isRestorable() && c.shipped.Index > newest.Index {
		newest = c.shipped
	}
	hasStartedOver := newest.Index == 0 || history != c.full.History
	if c.isRestorable() || hasStartedOver || newest.Index > s.restorable.Index {
		s.restorable = newest.Point
	}
	s.timeline.setArchived(c.shipped.Index)
}

// advance moves a follower's cursor to an entry that the leader has archived.
func (s *shipper) advance(end position) { s.move(func() { s.cursor.shipped = end }) }

// addFull moves the cursor to a new manifest.
func (s *shipper) addFull(m *object) {
	s.move(func() {
		c := &s.cursor
		if c.full.History != m.History || c.full.Last.Index > m.Last.Index {
			return
		}
		if c.full.Last.Index == 0 {
			c.shipped = m.Last
		}
		c.full, c.manifest = m.header, m.name
		s.logBytes = 0
	})
}

// endStep stores the outcome of a StepLog.
func (s *shipper) endStep(ctx context.Context, err error) {
	s.report(ctx, "archive the log", &s.err, err)
	s.move(func() {}) // a follower may have applied entries that were archived already
}

// ship uploads the entries up to applied. It starts no upload after limit.
func (s *shipper) ship(ctx context.Context, applied Point, limit time.Duration) (done bool, _ error) {
	start := s.timeline.Now()
	for isFirst := true; ; isFirst = false {
		c := s.current()
		// Nothing would ever prune the segments of a history without a manifest.
		done = c.full.Last.Index == 0 || c.shipped.Index >= applied.Index
		if done || !isFirst && s.since(start) > limit {
			return done, nil
		}
		entries, err := s.source.Entries(c.shipped.Index+1, applied.Index, uint64(s.options.PartBytes/2))
		if errors.Is(err, ErrCompacted) || c.gapEnd > c.shipped.Index { // see resume
			err = s.skip(ctx, c, applied)
		} else if err == nil {
			err = s.putSegment(ctx, c, entries)
		}
		if err != nil {
			return false, err
		}
	}
}

func (s *shipper) putSegment(ctx context.Context, c cursor, entries []raft.Entry) error {
	// Otherwise a store that accepts uploads, but denies reads, would get another segment after each write.
	if s.hasUnreadSegment {
		if err, _ := s.tryWrite(ctx, logDir(c.full.History)); err != nil {
			return err
		}
	}
	next := segment{entries: entries}
	next.header = header{History: c.full.History, Incarnations: s.source.Incarnations(), After: c.shipped}
	s.timeline.describe(&next)
	next.Last.Revision = max(next.Last.Revision, next.After.Revision)
	next.Last.Write = s.lastWriteAfter(c.shipped, entries, next.marks[len(next.marks)-1].revision)
	next.Last.Command = cmp.Or(lastCommand(entries), c.shipped.Command)
	s.addEvidence(&next.Last)
	next.After = position{Point: next.After.Point, Hash: next.After.Hash}
	plain := next.encode()
	data, err := s.archive.encode(next.header, plain)
	//mutant:later archive-cursor-moves-before-the-upload
	if err == nil {
		err = s.put(ctx, s.archive, next.name(data), data)
		s.hasUnreadSegment = errors.Is(err, errReadBack)
	}
	if err == nil {
		s.move(func() { s.cursor.shipped, s.logBytes = next.Last, s.logBytes+int64(len(plain)) })
	}
	return err
}

// lastWriteAfter returns the last write of the log that continues from with entries. revision is the one after them, or
// zero.
func (s *shipper) lastWriteAfter(from position, entries []raft.Entry, revision int64) *lastWrite {
	if s.options.IsWrite == nil {
		return nil
	}
	sameRevision := revision != 0 && revision == from.Revision
	return from.lastWrite().after(entries, func(e raft.Entry) bool {
		command, ok := s.source.Command(e)
		return ok && s.options.IsWrite(command, sameRevision)
	})
}

// addEvidence completes a position that this process uploads, for a leader that will have compacted it.
func (s *shipper) addEvidence(p *position) {
	p.Writer, p.FirstCommand = s.id, lineage.FirstCommand(s.source.Fingerprints(), logPosition(p.Point))
}

// skip moves the cursor past entries that were compacted before they were archived.
func (s *shipper) skip(ctx context.Context, c cursor, applied Point) error {
	to := position{Point: applied}
	if c.full.Last.Index > c.shipped.Index {
		to = c.full.Last
	}
	//mutant:later archive-cursor-moves-before-the-gap-record
	if err := s.recordGap(ctx, c.full.History, c.shipped.Index, to.Index); err != nil {
		return err
	}
	s.move(func() { s.cursor.shipped, s.cursor.gapEnd = to, to.Index })
	if s.lastGap == c.shipped.Index {
		return nil
	}
	s.lastGap = c.shipped.Index
	s.countGap()
	s.options.Logger.Warn("log entries were compacted before they were archived; the archive has a gap, and continues "+
		"with a full backup", "after-index", uint64(c.shipped.Index), "until-index", uint64(to.Index))
	return nil
}

// recordGap lets Verify distinguish an outage from deleted segments.
func (s *shipper) recordGap(ctx context.Context, history string, after, last raft.Index) error {
	_, err := s.archive.put(ctx, gapName(history, after, last), []byte(objectMagic))
	return err
}

// put uploads a segment, a part or a manifest. Its verification spares the auditor a download.
func (s *shipper) put(ctx context.Context, to *Archive, name string, data []byte) error {
	s.mu.Lock()
	err := s.err
	s.mu.Unlock()
	// The manifest of a running full backup would make the empty store pass for the archive.
	if errors.Is(err, errVanished) && !strings.HasPrefix(name, logsDir) {
		return err
	}
	version, err := to.put(ctx, name, data)
	if err != nil {
		return err
	}
	s.uploads.add(name, verification{version, len(data), s.timeline.Now()})
	s.locked(func() { s.counts.uploadedBytes += uint64(len(data)) })
	return nil
}

// hasEntry reports whether an archived entry is in this member's log, or is the last one that it has uploaded.
func (s *shipper) hasEntry(p position) bool {
	if c := s.current(); c.term != 0 && c.isRestorable() && c.shipped.matches(p) {
		return true
	}
	local, ok := s.localPosition(p.Index)
	return ok && local.matches(p)
}

// isAbandoned reports a later term at an earlier index: the cursor dates from before this member could know of a
// revert.
func (s *shipper) isAbandoned(c cursor) bool {
	applied := s.timeline.Last()
	return applied.Term > c.shipped.Term && applied.Index <= c.shipped.Index
}
