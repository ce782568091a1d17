package archive

import (
	"context"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/archive/objstore"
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
	if last > 0 {
		if err := a.loadLogIfOnePage(ctx, h); err != nil {
			return s, err
		}
	}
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

// loadLogIfOnePage sets h.listing if the store returns the whole log in response to a short listing. Otherwise a store
// that cannot stop early, such as a directory, would read all names twice for each full backup.
func (a *Archive) loadLogIfOnePage(ctx context.Context, h *backupHistory) error {
	oldest := h.fulls[0].Last.Index
	names, isComplete, err := a.listFirst(ctx, logDir(h.id), hexID(uint64(oldest+1)), overlapNames)
	h.listing = nil
	if isComplete {
		h.listing = parseLogListing(h.id, oldest, names)
	}
	return err
}

// isLinked reports whether a full backup is readable, and the log leads from it to the next one.
func (a *Archive) isLinked(ctx context.Context, h *backupHistory, full, next *object) (bool, error) {
	if len(full.Parts) > 0 {
		if _, err := a.peek(ctx, full.partName(0, full.Parts[0])); objstore.IsFinal(err) && err != nil {
			return false, nil
		}
	}
	if full.Last.Index == next.Last.Index {
		return true, nil
	}
	if h.listing != nil {
		_, end := chain(h.listing.segments, full.Last.Index)
		return end >= next.Last.Index, nil
	}
	if next.restartsLog() {
		return false, nil
	}
	for _, i := range []raft.Index{next.Last.Index, full.Last.Index + 1} {
		names, _, err := a.listFirst(ctx, logDir(h.id), hexID(uint64(i)), overlapNames)
		if _, end := chain(parseSegments(h.id, names), i-1); end < i {
			return false, err
		}
	}
	return true, nil
}
