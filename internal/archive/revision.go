package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// A restored server starts above the revisions of all histories, because clients may have seen any of them.

// RevisionMax returns the highest revision in any history. After an error, it is the highest that could be read.
func (a *Archive) RevisionMax(ctx context.Context) (int64, error) {
	c, err := a.read(ctx, "")
	if err != nil {
		return 0, err
	}
	return c.revisionMax(ctx)
}

func (c *catalog) revisionMax(ctx context.Context) (highest int64, _ error) {
	ends, err := c.ends(ctx)
	for _, end := range ends {
		highest = max(highest, end.Revision)
	}
	return highest, err
}

// ends returns the last index and revision of each history. If it fails for one, it still returns the others.
func (c *catalog) ends(ctx context.Context) (_ map[string]Point, failed error) {
	ends := map[string]Point{}
	for _, h := range c.all {
		ends[h.id] = Point{}
	}
	for _, r := range c.records {
		if r.kind == kindReached { // the objects of its history may have been deleted
			ends[r.history] = Point{}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(ends)) {
		end, err := c.endOf(ctx, id)
		ends[id] = Point{Index: end.Index, Revision: end.Revision}
		if failed == nil || staysUnreadable(failed) { // a caller may ignore that error, so it must not hide another
			failed = cmp.Or(err, failed)
		}
	}
	return ends, failed
}

// endsForClaim returns what a new claim records, so that later restores do not depend on the histories that it retires.
func (c *catalog) endsForClaim(ctx context.Context) map[string]Point {
	if !c.isServers() {
		return nil
	}
	ends, _ := c.ends(ctx) // the audit reports a history whose revisions are unknown
	return ends
}

// endOf returns the end of a history or, if that is unreadable, an upper bound.
func (c *catalog) endOf(ctx context.Context, id string) (Point, error) {
	h, reached := cmp.Or(c.find(id), &backupHistory{id: id}), c.records.reached(id)
	if c.endsAsClaimed(ctx, h) {
		return c.claim.Ends[id], nil
	}
	// Collect what the claim, the newest manifest, the last object and the reached record say about the end.
	known, errs := []Point{c.claim.Ends[id]}, []error{c.loadNewest(ctx, h)}
	if len(h.fulls) > 0 {
		head, err := c.loadHead(ctx, h)
		known, errs = append(known, h.newest().Last.Point, head.Last.Point), append(errs, err)
	} else {
		errs = append(errs, h.unreadable)
	}
	if reached.number > uint64(known[len(known)-1].Index) {
		o, err := c.get(ctx, reached.name)
		if !errors.Is(err, ErrCorrupt) {
			known, errs = append(known, o.Last.Point), append(errs, err)
		}
	}
	end := slices.MaxFunc(known, func(a, b Point) int { return cmp.Compare(a.Revision, b.Revision) })
	for _, err := range errs {
		if err != nil && !c.maySkip(id, err) && !isUnreadableObject(err) {
			return end, err
		}
	}
	switch err := cmp.Or(errs...); {
	case err == nil:
		return end, nil
	//mutant:false archive-unknown-revisions-ignored
	case end.Revision == 0:
		return end, fmt.Errorf("the revisions of the earlier history %s are unknown, so a restore needs "+
			"--bump-revision: %w", id, err)
	}
	// Some of them are unreadable, but the names still show the last index.
	entry, _ := c.claim.entryFor(id)
	return extrapolate(end, max(h.lastIndex(), raft.Index(reached.number), entry.End.Index)), nil
}

// endsAsClaimed reports whether the claim has the end of a retired history. Then none of its objects is needed.
func (c *catalog) endsAsClaimed(ctx context.Context, h *backupHistory) bool {
	end := c.claim.Ends[h.id]
	named := max(h.lastFull, raft.Index(c.records.reached(h.id).number))
	if !c.isRetired(h.id) || end.Revision == 0 || named > end.Index {
		return false
	}
	later, err := c.segmentsAfter(ctx, h, end.Index)
	return err == nil && len(later) == 0
}

// extrapolate bounds the revision at a later index: an entry adds at most one. If the log cannot be listed, last may be
// a few minutes old, which the margin of a restore's bump covers.
func extrapolate(p Point, last raft.Index) Point {
	last = max(last, p.Index)
	return Point{Index: last, Revision: p.Revision + int64(last-p.Index)}
}
