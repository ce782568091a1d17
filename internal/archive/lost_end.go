package archive

import (
	"context"
	"slices"
	"time"
)

// A cluster whose log does not descend from the end of its history has lost writes. A server must then raise its
// revision, before it serves clients if possible, and before its older state starts a history in the archive.

// lostEnd returns the highest archived end that a cluster has lost, or zero. isRefuted says that its log does not
// descend from a history's end.
//
// A history that is not the current one counts only if the cluster has no other: it may be a clone's. One that the
// cluster has already replaced does not count.
func lostEnd(own []candidate, isCurrent func(id string) bool, isRefuted func(candidate) bool) (end Point) {
	kept := slices.DeleteFunc(slices.Clone(own), isRefuted)
	for _, h := range own {
		isKeptOrReplaced := slices.ContainsFunc(kept, func(k candidate) bool {
			return k.id == h.id || slices.Contains(k.newest().Replaces, h.id)
		})
		isHigher := end.Index == 0 || h.head.Revision > end.Revision
		if !isKeptOrReplaced && (isCurrent(h.id) || len(kept) == 0) && isHigher {
			end = h.head.Point
		}
	}
	return end
}

// lostEnd needs a leadership that was confirmed after the listing.
func (l *locator) lostEnd(c *catalog, own []candidate) Point {
	return lostEnd(own, c.isClaimed, func(h candidate) bool {
		return l.owner.evidenceFor(c.records, h).decideDescent(h.head) == descentRefuted
	})
}

// reportLoss calls Settings.OnLoss, if the leader has lost the end of its history.
func (l *locator) reportLoss(ctx context.Context, c *catalog, own []candidate) error {
	if l.archive.OnLoss == nil {
		return nil
	}
	if end := l.lostEnd(c, own); end.Index != 0 {
		return l.archive.OnLoss(ctx, end)
	}
	return nil
}

// LostEnd returns the archived end that the leader's log lacks, or zero. It only reads, and does not wait for
// Settings.Ready. It gives up if the store has not responded after silence, and after limit.
func (r *Runner) LostEnd(ctx context.Context, silence, limit time.Duration) (Point, error) {
	responsive, cancel := r.whileResponsive(silence, limit)
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	// The runner's own locator belongs to its goroutine.
	l, term := NewUploader(r.longRetry, r.source, r.timeline, r.options).locator, r.source.Leads()
	l.owner.readAddresses()
	c, err := l.archive.read(responsive, "")
	if isMissing(err) {
		return Point{}, nil
	}
	var own []candidate
	if err == nil {
		own, err = l.candidates(responsive, &c)
	}
	if err != nil || len(own) == 0 {
		return Point{}, err
	}
	if term == 0 || !l.confirm(ctx, term) {
		return Point{}, ErrNotLeader
	}
	return l.lostEnd(&c, own), nil
}
