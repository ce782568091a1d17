package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// conflict describes another cluster's use of the archive. The leader keeps uploading in either case: it is displaced
// if the other history is the current one, or contends with its own. Otherwise the other cluster only writes a rival.
type conflict struct {
	err       error
	displaced bool // a restore would not choose this cluster's history by default
}

// conflictIn returns a conflict if a restore would not choose this cluster's history, or if a rival is writing.
func (o *owner) conflictIn(ctx context.Context, c *catalog, id string) (conflict, error) {
	lister := *c
	if c.isClaimed(id) { // its backups must not wait for the listing of another history, and the audit reports an error
		lister.Archive = c.impatient()
	}
	found, err := lister.contenders(ctx)
	if err != nil && !errors.Is(err, ErrCorrupt) && !c.isClaimed(id) {
		return conflict{}, err
	}
	found = slices.DeleteFunc(slices.Clone(found), func(h *backupHistory) bool { return h.id == id })
	//mutant:false archive-conflict-not-reported
	if len(found) > 0 || !c.isClaimed(id) {
		err := fmt.Errorf("a restore would not take this cluster's history %s by default, because of history %s%s: "+
			"promote the right one", id, joinIDs(found), o.lostIn(ctx, c, found))
		return conflict{errors.Join(err, c.claimErr), true}, nil
	}
	for _, r := range c.records {
		isRival := r.kind == kindRival && r.history != id && r == c.records.holder(r.history)
		if isRival && o.since(r.time()) < 3*rivalRounds*o.options.LogInterval {
			return conflict{err: fmt.Errorf("another cluster writes history %s to this archive, in which this "+
				"cluster's history %s stays current: stop it, or give it another archive", r.history, id)}, nil
		}
	}
	return conflict{}, nil
}

// lostIn describes the writes that a recovery lost, and that another history still has.
func (o *owner) lostIn(ctx context.Context, c *catalog, others []*backupHistory) string {
	if o.options.Origin.Kind != datadir.Recovered {
		return ""
	}
	const unchecked = ", which is unreadable, and may have writes that the recovery has lost"
	for _, h := range others {
		if c.loadNewest(ctx, h) != nil || h.isUnreadable() {
			return unchecked
		}
		if len(h.fulls) == 0 || !succeeds(o.options.PreviousIDs, h.newest().Cluster) {
			continue
		}
		switch loss, end, err := c.lossIn(ctx, h, o.options.Origin, o.options.PreviousIDs); {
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

// setConflict logs when a conflict starts and ends. It reports whether another history has just displaced this
// cluster's. The caller holds mu.
func (o *owner) setConflict(found conflict) (isNewlyDisplaced bool) {
	was, c := o.conflict, &o.shipper.cursor
	o.conflict = found
	if found.err != nil && (was.err == nil || was.displaced != found.displaced) {
		o.options.Logger.Warn("found another history in the backup archive", "error", found.err)
	} else if found.err == nil && was.err != nil && c.term != 0 {
		o.options.Logger.Info("the conflict in the backup archive has ended", "history", c.full.History)
	}
	return found.displaced && !was.displaced
}

// knownConflict returns nil during an outage, when the conflict may be out of date. The caller holds mu.
func (o *owner) knownConflict() error {
	if o.shipper.err != nil {
		return nil
	}
	return o.conflict.err
}

func (o *owner) hasConflict() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.knownConflict() != nil
}
