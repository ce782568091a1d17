package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// problemsMax is how many corrupt objects Verify names for each history.
const problemsMax = 20

// Verify checks the checksums of all full backups, and of the segments after the oldest one of each history. A gap that
// no uploader has recorded is an error too. progress may be nil.
func (a *Archive) Verify(ctx context.Context, progress func(objects int)) (objects int, err error) {
	c, err := a.readAll(ctx)
	if err != nil {
		return 0, err
	}
	if len(c.all) == 0 {
		return 0, c.explainEmpty(ctx)
	}
	count := func() {
		objects++
		if progress != nil {
			progress(objects)
		}
	}
	problems := []error{c.claimErr}
	for _, h := range c.all {
		problems = append(problems, h.corrupt, h.unreadable)
		if len(h.fulls) > 0 {
			problems = append(problems, a.verifyHistory(ctx, h, count))
		}
	}
	return objects, errors.Join(problems...)
}

func (a *Archive) verifyHistory(ctx context.Context, h *backupHistory, count func()) error {
	if err := a.loadLog(ctx, h, &h.fulls[0]); err != nil {
		return err
	}
	var problems []error
	// check reports whether to continue. An object that the cluster has pruned since the listing is not corrupt.
	check := func(err error, full *object) bool {
		if err != nil && !a.isPruned(ctx, full) {
			problems = append(problems, err)
		}
		return err == nil || isLost(err) && len(problems) < problemsMax
	}
	for i, full := range h.fulls {
		count()
		for _, got := range prefetch(ctx, a.scheduler, partsAhead, full.partNames(), a.get) {
			count()
			if !check(got.err, &full) {
				return errors.Join(problems...)
			}
		}
		log := slices.DeleteFunc(slices.Clone(h.segments), func(s segmentName) bool {
			return s.last <= full.Last.Index || i+1 < len(h.fulls) && s.last > h.fulls[i+1].Last.Index
		})
		for _, got := range prefetch(ctx, a.scheduler, smallAhead, log, a.getSegment) {
			count()
			if !check(got.err, &full) {
				return errors.Join(problems...)
			}
		}
		if i+1 < len(h.fulls) && !check(a.checkGap(ctx, h, &full, &h.fulls[i+1]), &full) {
			break
		}
	}
	return errors.Join(problems...)
}

// checkGap returns an error if segments between two full backups were deleted. A gap that the uploader has caused is no
// error: the reason of the later backup shows that, or a gap object.
func (a *Archive) checkGap(ctx context.Context, h *backupHistory, full, next *object) error {
	_, end := chain(h.segments, full.Last.Index)
	// Without a later segment, the log upload may not have caught up with the full backup yet.
	lost := next.Archived > end || slices.ContainsFunc(h.segments, func(s segmentName) bool { return s.first > end })
	explained := !next.Recorded || next.restartsLog()
	if end >= next.Last.Index || explained || !lost {
		return nil
	}
	names, err := a.list(ctx, logDir(h.id), hexID(uint64(end+1)))
	if err != nil || slices.ContainsFunc(parseGaps(h.id, names), func(g gap) bool { return g.first <= end+1 }) {
		return err
	}
	return fmt.Errorf("%w: segments of history %s are missing between entry %d and %v, and no uploader has recorded "+
		"a gap there: check what deletes objects from the archive", ErrCorrupt, h.id, end, next.Last)
}

func (a *Archive) isPruned(ctx context.Context, full *object) bool {
	names, err := a.list(ctx, fullDir, "")
	return err == nil && len(names) > 0 && !slices.Contains(names, full.name)
}
