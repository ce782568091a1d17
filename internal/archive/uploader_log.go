package archive

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa/raft"
)

const (
	// relocateRounds is how many LogIntervals a leader trusts its cursor. Then it notices deleted objects.
	relocateRounds = 150
	// followRounds is how many LogIntervals pass between two requests of a follower.
	followRounds = 4
)

// StepLog archives what the leader has applied. On a follower it checks how far the leader has come.
func (u *Uploader) StepLog(ctx context.Context) {
	var err error
	if term := u.source.Leads(); term != 0 {
		err = u.lead(ctx, term)
	} else if u.rounds++; u.rounds%followRounds == 1 {
		err = u.follow(ctx)
	} else {
		return
	}
	if err != nil {
		u.stale = true // the store may come back without some objects
	}
	if !errors.Is(err, errNoQuorum) {
		u.report(ctx, "archive the log", &u.logErr, err)
	}
}

func (u *Uploader) isStale() bool {
	return u.stale || u.since(u.locatedAt)/relocateRounds >= u.options.LogInterval
}

func (u *Uploader) lead(ctx context.Context, term raft.Term) error {
	// During a full backup the store still shows the gap that it is about to close.
	if c, backingUp := u.snapshot(); c.term != term || u.isStale() && !backingUp {
		if err := u.locate(ctx, term); err != nil {
			return err
		}
	}
	return u.ship(ctx)
}

// ship uploads the entries that were applied before the call.
func (u *Uploader) ship(ctx context.Context) error {
	applied := u.timeline.Last()
	for {
		c, _ := u.snapshot()
		// Nothing would ever prune the segments of a history without a manifest.
		if c.term == 0 || c.full.Last.Index == 0 || c.shipped.Index >= applied.Index {
			return nil
		}
		entries, err := u.source.Entries(c.shipped.Index+1, applied.Index, uint64(u.options.PartBytes/2))
		if errors.Is(err, ErrCompacted) || c.gapEnd > c.shipped.Index { // see resume
			u.skip(c, applied)
			continue
		}
		if err == nil {
			err = u.putSegment(ctx, c, entries)
		}
		if err != nil {
			return err
		}
	}
}

func (u *Uploader) putSegment(ctx context.Context, c cursor, entries []raft.Entry) error {
	s := segment{entries: entries}
	s.History, s.Incarnations, s.After = c.full.History, u.source.Incarnations(), c.shipped
	u.timeline.describe(&s)
	s.Last.Revision = max(s.Last.Revision, s.After.Revision)
	plain := s.encode()
	data, err := u.archive.encode(s.header, plain)
	if err == nil {
		err = u.put(ctx, s.name(data), data)
	}
	if err == nil {
		u.update(func() { u.shipped, u.logBytes = s.Last, u.logBytes+int64(len(plain)) })
	}
	return err
}

// skip moves the cursor past entries that were compacted before they were archived.
func (u *Uploader) skip(c cursor, applied Point) {
	to := position{Point: applied}
	if c.full.Last.Index > c.shipped.Index {
		to = c.full.Last
	}
	u.update(func() { u.shipped, u.gapEnd = to, to.Index })
	if u.lastGap == c.shipped.Index {
		return
	}
	u.lastGap = c.shipped.Index
	u.update(func() { u.status.Gaps++ })
	u.options.Logger.Warn("log entries were compacted before they were archived; the archive has a gap, and continues "+
		"with a full backup", "after-index", uint64(c.shipped.Index), "until-index", uint64(to.Index))
}

// follow advances a follower's cursor, which releases its log. It costs two requests while the leader makes progress,
// and none while there is nothing to archive.
func (u *Uploader) follow(ctx context.Context) error {
	u.update(func() { u.term, u.fullErr = 0, nil })
	c, _ := u.snapshot()
	if c.full.Last.Index == 0 || u.isStale() {
		return u.locate(ctx, 0)
	}
	if c.shipped.Index >= u.timeline.Last().Index {
		return nil
	}
	all, err := u.archive.listSegments(ctx, c.full.History, c.shipped.Index)
	if err != nil {
		return err
	}
	// A name is not enough: the object may be corrupt, and then the next leader needs its entries.
	end, err := u.archive.reach(ctx, &history{segments: all}, &object{header: header{Last: c.shipped}})
	if err != nil {
		return err
	}
	if end.Last.Index == c.shipped.Index || !c.isRestorable() {
		return u.locate(ctx, 0)
	}
	u.update(func() { u.shipped = end.Last })
	return nil
}
