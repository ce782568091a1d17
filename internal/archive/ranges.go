package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/raft"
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
	c, err := a.readAll(ctx)
	if err != nil || len(c.all) == 0 {
		return nil, err
	}
	current, unusable := c.pick(ctx, "")
	if unusable != nil && !errors.Is(unusable, ErrAmbiguous) && !isLost(unusable) {
		return nil, unusable
	}
	all := c.intact()
	slices.SortStableFunc(all, func(a, b *backupHistory) int { return a.newest().Started.Compare(b.newest().Started) })
	for _, h := range all {
		more, err := a.rangesOf(ctx, h, h == current)
		if err != nil && !c.maySkip(h.id, err) {
			return nil, err
		}
		ranges = append(ranges, more...)
		unusable = cmp.Or(unusable, h.corrupt)
	}
	if len(ranges) == 0 {
		return nil, unusable
	}
	return ranges, nil
}

// dropIncomplete removes from h the full backups that are missing a part.
func (a *Archive) dropIncomplete(ctx context.Context, h *backupHistory) error {
	listed, err := a.list(ctx, dataDir(h.id), "")
	h.fulls = slices.DeleteFunc(h.fulls, func(full object) bool {
		for _, name := range full.partNames() {
			if _, ok := slices.BinarySearch(listed, name); ok || err != nil {
				continue
			}
			_, err = a.get(ctx, name)
			if errors.Is(err, ErrCorrupt) { // otherwise the listing was stale
				h.corrupt, err = err, nil
				return true
			}
		}
		return false
	})
	return err
}

// loadLogWithoutFailedUploads lists the segments after the oldest full backup. What a failed upload has left is at the
// end of the log, which contiguousEnd checks, unless the uploader has continued beyond it: from a full backup that had
// overtaken the log, or after a gap.
func (a *Archive) loadLogWithoutFailedUploads(ctx context.Context, h *backupHistory) error {
	oldest := &h.fulls[0]
	if err := a.loadLog(ctx, h, oldest); err != nil {
		return err
	}
	var restarts []raft.Index
	for _, g := range h.listing.gaps {
		if g.last > oldest.Last.Index { // a reused listing may start earlier
			restarts = append(restarts, g.last)
		}
	}
	for _, full := range h.fulls[1:] {
		if full.Archived < full.Last.Index {
			restarts = append(restarts, full.Last.Index)
		}
	}
	suspects := slices.DeleteFunc(slices.Clone(h.segments), func(s segmentName) bool {
		return !slices.ContainsFunc(restarts, s.contains)
	})
	for s, got := range prefetch(ctx, a.scheduler, smallAhead, suspects, a.getSegment) {
		if isLost(got.err) {
			h.drop(s)
		} else if got.err != nil {
			return got.err
		}
	}
	return nil
}

func (a *Archive) rangesOf(ctx context.Context, h *backupHistory, current bool) (ranges []Range, _ error) {
	if err := a.loadLogWithoutFailedUploads(ctx, h); err != nil {
		return nil, err
	}
	if err := a.dropIncomplete(ctx, h); err != nil {
		return nil, err
	}
	for i, full := range h.fulls {
		if i == 0 || full.Last.Index > ranges[len(ranges)-1].To.Index {
			end, err := a.contiguousEnd(ctx, h, &full)
			if err != nil && !isUnreadableObject(err) {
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
