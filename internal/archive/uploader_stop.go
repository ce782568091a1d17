package archive

import (
	"context"
	"errors"
	"math"
)

// isStarting reports whether the leader has yet to acquire a history, or to take its first full backup. It needs a
// quorum until then, so the other members of a cluster that stops as a whole must wait too.
func (u *Uploader) isStarting(ctx context.Context) bool {
	term := u.source.Leads()
	if term == 0 {
		return u.owner.isLeaderAsking(ctx)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	hasStarted := u.shipper.hasAcquired(term) && u.shipper.cursor.isRestorable()
	return !hasStarted && u.shipper.err == nil && u.fulls.err == nil
}

var (
	errNotContinued    = errors.New("this member's log does not continue a history that its cluster is known to hold")
	errOtherRecipients = errors.New("the leader encrypts for other recipients than this member")
)

// Finish archives what this member has applied, whatever its role. If all members stop at once, the last leader may
// have no quorum to locate the history, or may not be the one that acknowledged the last write.
func (u *Uploader) Finish(ctx context.Context) error {
	u.observeTerm()
	c := u.shipper.current()
	if c.term == 0 {
		mustUpload, err := u.prepareFollower(ctx, c)
		if err != nil || !mustUpload {
			return err
		}
		c = u.shipper.current()
	}
	all, err := u.archive.listRecords(ctx)
	if err != nil && !isMissing(err) {
		return err
	}
	holder := all.holder(c.full.History)
	if holder.kind == "" {
		if err := u.checkPresent(ctx, c); err != nil {
			return u.vanishedError()
		}
	}
	local, _ := u.localPosition(c.shipped.Index)
	continuesOwn := !u.owner.mayBeForeign(holder) && c.isRestorable() && local.isSame(c.shipped)
	if c.term == 0 && !continuesOwn {
		return errNotContinued
	}
	//mutant:later archive-end-recorded-before-the-upload
	if _, err := u.shipper.ship(ctx, u.timeline.Last(), math.MaxInt64); err != nil {
		return err
	}
	if err := u.owner.recordEnd(ctx, all); err != nil {
		return err
	}
	return u.owner.release(ctx, holder)
}

// prepareFollower moves the cursor of a stopping follower to the end of the archive, and reports whether it has applied
// further entries.
func (u *Uploader) prepareFollower(ctx context.Context, c cursor) (mustUpload bool, _ error) {
	applied := u.timeline.Last().Index
	if u.isReliable(c) && c.shipped.Index == applied {
		return false, nil
	}
	if c.shipped.Index < applied {
		u.locator.isStale = true // only locate checks the encryption
	}
	u.stepDown()
	if err := u.followStore(ctx); err != nil {
		return false, err
	}
	c = u.shipper.current()
	hasNeverRun := c.full.Last.Index == 0 && u.owner.lastTerm == 0
	if hasNeverRun || c.shipped.Index >= u.timeline.Last().Index {
		return false, nil
	}
	if c.key != "" && c.key != u.archive.KeyID {
		return false, errOtherRecipients
	}
	return true, nil
}
