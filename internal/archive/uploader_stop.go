package archive

import (
	"context"
	"errors"
	"math"
	"slices"
)

// isStarting reports whether the leader has yet to acquire a history, or to take its first full backup. It needs a
// quorum until then, so the other members of a cluster that stops as a whole must wait too.
func (u *Uploader) isStarting(ctx context.Context) bool {
	if term := u.source.Leads(); term != 0 {
		u.mu.Lock()
		defer u.mu.Unlock()
		hasStarted := u.hasAcquired(term) && u.isRestorable()
		return !hasStarted && u.logErr == nil && u.fullErr == nil
	}
	all, _ := u.archive.listRecords(ctx) // Finish reports an error
	return u.source.Term() != 0 && slices.ContainsFunc(all, func(r record) bool {
		return r.kind == kindQuestion && u.since(r.time()) < 2*u.objectionTimeout() &&
			!all.hasObjection(r.history, r.number, r.writer)
	})
}

var (
	errNotContinued    = errors.New("this member's log does not continue a history that its cluster is known to hold")
	errOtherRecipients = errors.New("the leader encrypts for other recipients than this member")
)

// Finish archives what this member has applied, whatever its role. If all members stop at once, the last leader may
// have no quorum to locate the history, or may not be the one that acknowledged the last write.
func (u *Uploader) Finish(ctx context.Context) error {
	u.observeTerm()
	c, _ := u.snapshot()
	if c.term == 0 && c.isRestorable() && !u.stale && c.shipped.Index == u.timeline.Last().Index && !u.isAbandoned(c) {
		return nil
	}
	if c.term == 0 {
		u.stale = u.stale || c.shipped.Index < u.timeline.Last().Index // only locate checks the encryption
		u.stepDown()
		if err := u.followStore(ctx); err != nil {
			return err
		}
		c, _ = u.snapshot()
		if c.full.Last.Index == 0 && u.lastTerm == 0 || c.shipped.Index >= u.timeline.Last().Index {
			return nil
		}
	}
	if c.term == 0 && c.key != "" && c.key != u.archive.KeyID {
		return errOtherRecipients
	}
	all, err := u.archive.listRecords(ctx)
	if err != nil && !isMissing(err) {
		return err
	}
	holder := all.holder(c.full.History)
	foreign := holder.writer != u.id && (u.leader().mayBeForeign(holder) || holder.number > uint64(u.lastTerm)+1)
	local, _ := u.localPosition(c.shipped.Index)
	continuesOwn := !foreign && c.isRestorable() && local.isSame(c.shipped)
	if c.term == 0 && !continuesOwn {
		return errNotContinued
	}
	//mutant:later archive-end-recorded-before-the-upload
	if _, err := u.ship(ctx, u.timeline.Last(), math.MaxInt64); err != nil {
		return err
	}
	if err := u.recordEnd(ctx, all); err != nil || holder.writer != u.id {
		return err
	}
	return u.write(ctx, record{kind: kindReleased, history: holder.history, number: holder.number}, header{})
}
