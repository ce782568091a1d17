package archive

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// rehearse makes the choice with which a restore of this cluster starts. inspect covers the rest of the restore.
func (a *auditor) rehearse(ctx context.Context, c *catalog, own *backupHistory) error {
	if !c.isServers() {
		return nil
	}
	r := Restorer{History: c.History, Addresses: a.source.Addresses(), Automatic: true}
	chosen, err := c.choice(ctx, r)
	undecided := errors.Is(err, ErrAmbiguous) || errors.Is(err, ErrNotArchived)
	switch {
	case err != nil && !undecided:
		return fmt.Errorf("a restore would fail: %w", err)
	case chosen.History == own.id:
		return nil
	case r.History != "":
		return fmt.Errorf("with --backup-history %s, the automatic restore would not take this cluster's history %s: "+
			"%w", r.History, own.id, errUnsetHistory)
	}
	if current, _ := c.pick(ctx, ""); current != own {
		return nil // locate reports the conflict, and notices a promotion sooner
	}
	return err
}

// inspect checks that the history is restorable. It returns an error only if the check itself failed.
func (a *auditor) inspect(ctx context.Context, c *catalog, h *backupHistory) (found auditResult, _ error) {
	versions, err := c.loadVersions(ctx, h)
	if err != nil {
		return found, err
	}
	p, err := c.plan(ctx, Target{History: h.id})
	if errors.Is(err, ErrNotArchived) && !a.planFailed { // a listing can miss a segment that is being uploaded
		a.planFailed = true
		return found, nil
	}
	a.planFailed = errors.Is(err, ErrNotArchived)
	if err == nil {
		//mutant:skip archive-audit-reads-nothing
		found.rekey, err = a.readPlan(ctx, p, versions)
	}
	if errors.Is(err, ErrNotArchived) || isLost(err) || errors.Is(err, errOtherKey) {
		found.corrupt, err = needsFull(err), nil
	}
	return found, err
}

func needsFull(cause error) error {
	return fmt.Errorf("a restore would fail until a new full backup is complete: %w", cause)
}

// loadVersions lists the parts of the newest full backup and the log after it, and keeps the latter for segmentsAfter.
func (a *Archive) loadVersions(ctx context.Context, h *backupHistory) (map[string]string, error) {
	versions, full := map[string]string{}, h.newest().Last.Point
	for _, r := range rangesFrom(h.id, full) {
		more, err := a.versions(ctx, r.dir, r.after)
		if err != nil {
			return nil, err
		}
		maps.Copy(versions, more)
	}
	h.listing = parseLogListing(h.id, full.Index, slices.Sorted(maps.Keys(versions)))
	return versions, nil
}

// readPlan verifies the objects of a plan. Like a replay, it skips a lost segment that others overlap.
func (a *auditor) readPlan(ctx context.Context, p plan, versions map[string]string) (rekey bool, _ error) {
	full := &p.fulls[p.base]
	for {
		linked, _ := chain(p.segments, full.Last.Index)
		names := full.partNames()
		for _, s := range linked {
			names = append(names, s.name)
		}
		maps.DeleteFunc(a.verified, func(name string, _ verification) bool {
			_, isNeeded := slices.BinarySearch(names, name)
			return !isNeeded
		})
		a.peekAt(ctx, names[len(full.Parts):])
		a.peekAt(ctx, names[:len(full.Parts)])
		rekey, failed, err := a.readObjects(ctx, names, versions)
		i := slices.IndexFunc(linked, func(s segmentName) bool { return s.name == failed })
		if i < 0 || !isLost(err) {
			return rekey, err
		}
		p.drop(linked[i])
		if _, end := chain(p.segments, full.Last.Index); end < p.last {
			return rekey, err
		}
	}
}
