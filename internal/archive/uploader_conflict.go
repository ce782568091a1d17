package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
)

// conflict describes another cluster's use of the archive.
type conflict struct {
	err       error
	displaced bool // a restore would not choose this cluster's history by default
}

// conflictIn returns a conflict if a restore would not choose this cluster's history, or if a rival is writing.
func (u *Uploader) conflictIn(ctx context.Context, c *catalog, id string) (conflict, error) {
	lister := *c
	if c.isClaimed(id) { // its backups must not wait for the listing of another history, and the audit reports an error
		lister.Archive = c.impatient()
	}
	found, err := lister.contenders(ctx)
	if err != nil && !errors.Is(err, ErrCorrupt) && !c.isClaimed(id) {
		return conflict{}, err
	}
	found = slices.DeleteFunc(slices.Clone(found), func(h *history) bool { return h.id == id })
	//mutant:false archive-conflict-not-reported
	if len(found) > 0 || !c.isClaimed(id) {
		err := fmt.Errorf("a restore would not take this cluster's history %s by default, because of history %s%s: "+
			"promote the right one", id, joinIDs(found), u.lostIn(ctx, c, found))
		return conflict{errors.Join(err, c.claimErr), true}, nil
	}
	for _, r := range c.records {
		isRival := r.kind == kindRival && r.history != id && r == c.records.holder(r.history)
		if isRival && u.since(r.time()) < 3*rivalRounds*u.options.LogInterval {
			return conflict{err: fmt.Errorf("another cluster writes history %s to this archive, in which this "+
				"cluster's history %s stays current: stop it, or give it another archive", r.history, id)}, nil
		}
	}
	return conflict{}, nil
}

// lostIn describes the writes that a recovery lost, and that another history still has.
func (u *Uploader) lostIn(ctx context.Context, c *catalog, others []*history) string {
	if u.options.Origin.Kind != datadir.Recovered {
		return ""
	}
	const unchecked = ", which is unreadable, and may have writes that the recovery has lost"
	for _, h := range others {
		if c.loadNewest(ctx, h) != nil || h.isUnreadable() {
			return unchecked
		}
		if len(h.fulls) == 0 || !succeeds(u.options.Former, h.newest().Cluster) {
			continue
		}
		switch loss, end, err := c.lossIn(ctx, h, u.options.Origin, u.options.Former); {
		case err != nil:
			return unchecked
		case loss == lineage.LossCertain:
			return fmt.Sprintf(", which has writes that the recovery has lost, up to %v", end)
		case loss == lineage.LossPossible:
			return fmt.Sprintf(", which may have writes that the recovery has lost, up to %v", end)
		}
	}
	return ""
}

// setConflict logs when a conflict starts and ends, and may request a full backup. The caller holds mu.
func (u *Uploader) setConflict(c conflict) {
	if was := u.conflict; c.err != nil && (was.err == nil || was.displaced != c.displaced) {
		u.options.Logger.Warn("found another history in the backup archive", "error", c.err)
	} else if c.err == nil && was.err != nil && u.term != 0 {
		u.options.Logger.Info("the conflict in the backup archive has ended", "history", u.full.History)
	}
	// This leader has missed a question. Unless its history grows, restores would silently take the asker's.
	if c.displaced && !u.conflict.displaced && u.term != 0 && u.audited.term == u.term {
		u.requested++
	}
	u.conflict = c
}
