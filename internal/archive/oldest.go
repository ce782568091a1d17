package archive

import (
	"context"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// overlapNames is how many segments after an index are listed to find those around it.
const overlapNames = 8

// RangeStart is the first full backup of a range.
type RangeStart struct {
	Time     time.Time
	manifest string
}

// StartOf returns the start of the range that has the full backup of a certain time, or zero. Unlike Ranges, it looks
// only at the objects around each full backup. It finds gaps, and expired or cold backups, but not every deletion.
func (a *Archive) StartOf(ctx context.Context, id string, fullAt time.Time) (s RangeStart, err error) {
	c := catalog{Archive: a}
	c.all, err = a.listHistories(ctx)
	h := c.find(id)
	if err != nil || h == nil {
		return s, err
	}
	if err := a.loadManifests(ctx, h); err != nil {
		return s, err
	}
	if err := a.dropIncomplete(ctx, h); err != nil {
		return s, err
	}
	last := slices.IndexFunc(h.fulls, func(o object) bool { return o.Last.Time.Equal(fullAt) })
	for i := last; i >= 0; i-- {
		if i < last {
			if isLinked, err := a.isLinked(ctx, h, &h.fulls[i], &h.fulls[i+1]); !isLinked {
				return s, err
			}
		}
		s = RangeStart{h.fulls[i].Last.Time, h.fulls[i].name}
	}
	return s, nil
}

// Has reports whether a range still starts there, and has not been pruned.
func (a *Archive) Has(ctx context.Context, s RangeStart) bool {
	has, _ := a.exists(ctx, s.manifest)
	return has
}

// isLinked reports whether a full backup is readable, and the log leads from it to the next one.
func (a *Archive) isLinked(ctx context.Context, h *history, full, next *object) (bool, error) {
	if len(full.Parts) > 0 {
		if _, err := a.peek(ctx, full.partName(0, full.Parts[0])); isFinal(err) && err != nil {
			return false, nil
		}
	}
	if full.Last.Index == next.Last.Index {
		return true, nil
	}
	if a.Bucket == nil {
		log, err := a.segmentsAfter(ctx, h, h.fulls[0].Last.Index)
		_, end := chain(log, full.Last.Index)
		return end >= next.Last.Index, err
	}
	if next.restartsLog() {
		return false, nil
	}
	for _, i := range []raft.Index{next.Last.Index, full.Last.Index + 1} {
		names, err := a.listFirst(ctx, logDir(h.id), hexID(uint64(i)), overlapNames)
		if _, end := chain(parseSegments(h.id, names), i-1); end < i {
			return false, err
		}
	}
	return true, nil
}
