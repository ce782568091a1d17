package archive

import (
	"context"
	"errors"
	"slices"
)

// Range is a part of a history in which every index is restorable.
type Range struct {
	History            string
	Cluster            uint64
	Current, Encrypted bool
	From, To           Point
	Full               []Point
	StateBytes         int64
}

// Ranges returns the restorable ranges, oldest first.
func (a *Archive) Ranges(ctx context.Context) (ranges []Range, err error) {
	all, err := a.histories(ctx)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	current, err := a.pick(ctx, all, "")
	all = slices.DeleteFunc(all, func(h *history) bool { return len(h.fulls) == 0 })
	if len(all) == 0 || err != nil && !errors.Is(err, ErrAmbiguous) && !errors.Is(err, ErrCorrupt) {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b *history) int { return a.newest().Started.Compare(b.newest().Started) })
	for _, h := range all {
		if ranges, err = a.appendRanges(ctx, ranges, h, h == current); err != nil {
			return nil, err
		}
	}
	return ranges, nil
}

func (a *Archive) appendRanges(ctx context.Context, ranges []Range, h *history, current bool) ([]Range, error) {
	if err := a.loadLog(ctx, h, &h.fulls[0]); err != nil {
		return nil, err
	}
	for i, full := range h.fulls {
		if i == 0 || full.Last.Index > ranges[len(ranges)-1].To.Index {
			end, err := a.reach(ctx, h, &full)
			if err != nil {
				return nil, err
			}
			ranges = append(ranges, Range{History: h.id, Cluster: full.Cluster, Current: current,
				Encrypted: end.Encrypted, From: full.Last.Point, To: end.Last.Point})
		}
		r := &ranges[len(ranges)-1]
		r.Full, r.StateBytes, r.Encrypted = append(r.Full, full.Last.Point), full.Bytes, r.Encrypted || full.Encrypted
		if full.Last.Index == r.To.Index { // the cluster was idle until then
			r.To = full.Last.Point
		}
	}
	return ranges, nil
}

// problemsMax is how many corrupt objects Verify names.
const problemsMax = 20

// Verify checks the checksums of all full backups, and of the segments after the oldest one of each history.
func (a *Archive) Verify(ctx context.Context) (objects int, err error) {
	all, err := a.histories(ctx)
	if err != nil {
		return 0, err
	}
	if len(all) == 0 {
		return 0, ErrEmpty
	}
	var problems []error
	for _, h := range all {
		n, err := a.verifyHistory(ctx, h)
		objects, problems = objects+n, append(problems, h.corrupt, err)
	}
	return objects, errors.Join(problems...)
}

func (a *Archive) verifyHistory(ctx context.Context, h *history) (objects int, err error) {
	if len(h.fulls) == 0 {
		return 0, nil
	}
	if err := a.loadLog(ctx, h, &h.fulls[0]); err != nil {
		return 0, err
	}
	var problems []error
	// check reports whether to continue. What the cluster has pruned since the listing is not corrupt.
	check := func(err error, full *object) bool {
		if objects++; err != nil && !a.isPruned(ctx, full) {
			problems = append(problems, err)
		}
		return err == nil || errors.Is(err, ErrCorrupt) && len(problems) < problemsMax
	}
	for i, full := range h.fulls {
		objects++
		for _, got := range prefetch(ctx, a.Prefetch, partsAhead, full.partNames(), a.get) {
			if !check(got.err, &full) {
				return objects, errors.Join(problems...)
			}
		}
		log := slices.DeleteFunc(slices.Clone(h.segments), func(s segmentName) bool {
			return s.last <= full.Last.Index || i+1 < len(h.fulls) && s.last > h.fulls[i+1].Last.Index
		})
		for _, got := range prefetch(ctx, a.Prefetch, smallAhead, log, a.getSegment) {
			if !check(got.err, &full) {
				return objects, errors.Join(problems...)
			}
		}
	}
	return objects, errors.Join(problems...)
}

func (a *Archive) isPruned(ctx context.Context, full *object) bool {
	names, err := a.list(ctx, fullDir, "")
	return err == nil && len(names) > 0 && !slices.Contains(names, full.name)
}
