package archive

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// An archive of 0.3.0 has no claims, so its current history is inferred from times. A leader records the result.

// overlapMax is how long a history may appear to continue after its successor has started, because of clock skew.
// Beyond that, both clusters ran concurrently, as with a test restore next to the original, and an operator must
// choose.
const overlapMax = 10 * time.Second

// span is a history and its last point.
type span struct {
	*backupHistory
	end Point
}

// infer returns the histories that no other one has replaced.
func (a *Archive) infer(ctx context.Context, all []*backupHistory) (remaining []*backupHistory, _ error) {
	if len(all) <= 1 {
		return all, nil
	}
	var spans []span
	for _, h := range all {
		if len(h.fulls) > 0 {
			end, err := a.loadHead(ctx, h)
			if err != nil {
				return nil, err
			}
			spans = append(spans, span{h, end.Last.Point})
		}
	}
	for _, h := range all {
		if err := a.checkAbandoned(ctx, h, spans); err != nil {
			return nil, err
		}
	}
	for _, s := range spans {
		if !slices.ContainsFunc(spans, s.isReplacedBy) {
			remaining = append(remaining, s.backupHistory)
		}
	}
	if len(remaining) == 0 {
		return all, nil
	}
	return remaining, nil
}

// checkAbandoned accepts a history without an intact manifest only if its uploader stopped before it stored one, and
// another history continued for longer. Otherwise it may be the newest one.
func (a *Archive) checkAbandoned(ctx context.Context, h *backupHistory, intact []span) error {
	if len(h.fulls) > 0 {
		return nil
	}
	log, err := a.listSegments(ctx, h.id, 0)
	outlasted := slices.ContainsFunc(intact, func(s span) bool { return s.end.Time.After(h.lastFullAt) })
	if err == nil && (len(log) > 0 || !outlasted) {
		return h.corrupt
	}
	return err
}

func (s span) isReplacedBy(o span) bool {
	old, next := s.newest(), o.newest()
	if slices.Contains(next.Replaces, s.id) { // a later release would have made a claim
		return o.isInferred() && !o.end.Time.Before(s.end.Time) && s.end.Time.Sub(next.Started) <= overlapMax
	}
	return old.isTwinOf(&next.header) && cmp.Or(cmp.Compare(s.end.Index, o.end.Index), cmp.Compare(s.id, o.id)) < 0
}

// isInferred reports whether the history was started by 0.3.0, which writes no ownership records.
func (h *backupHistory) isInferred() bool { return !h.fulls[0].Recorded }

// isTwinOf reports whether two leaders of one cluster each started a history, because the store's listing did not show
// the other's yet.
func (h *header) isTwinOf(o *header) bool {
	oneReplacesOther := slices.Contains(h.Replaces, o.History) || slices.Contains(o.Replaces, h.History)
	return lineage.IsOneCluster(h.writtenBy(), o.writtenBy()) && !oneReplacesOther
}
