package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Target is the state to restore. Without Index, Time and Revision it is the newest one.
type Target struct {
	History  string
	Index    raft.Index
	Time     time.Time
	Revision int64
}

func (t Target) isNewest() bool { return t.Index == 0 && t.Time.IsZero() && t.Revision == 0 }

func (t Target) validate() error {
	hasIndexAndRevision := t.Index != 0 && t.Revision != 0
	hasTimeAndOther := !t.Time.IsZero() && (t.Index != 0 || t.Revision != 0)
	if t.Revision < 0 || hasIndexAndRevision || hasTimeAndOther {
		return errors.New("invalid target: set at most one of an index, a time and a positive revision")
	}
	return nil
}

func (t Target) isBefore(p Point) bool {
	byIndex := t.Index != 0 && t.Index < p.Index
	byRevision := t.Revision != 0 && t.Revision < p.Revision
	byTime := !t.Time.IsZero() && t.Time.Before(p.Time)
	return byIndex || byRevision || byTime
}

func (t Target) isAfter(p Point) bool {
	return t.Index > p.Index || t.Revision > p.Revision || t.Time.After(p.Time)
}

// plan describes the full backup and the part of the log that restore a target. With full backups at the indexes 100,
// 400 and 700, the plan for index 520 has the one at 400 as its base, the segments after that, and 520 as last.
//
// A plan is made from names and a few objects, so a replay may still find an object lost. It then uses an overlapping
// segment, or an earlier base with a longer log. It never ends short of the target without an error.
type plan struct {
	*backupHistory
	base     int        // position in fulls
	last     raft.Index // the replay ends here
	revision int64      // or at this revision, if it is not zero
}

// plan chooses the history, the full backup and the last index for a target. For the newest state it also fails if the
// log ends before an index that a leader has recorded as restorable: the last objects have then been deleted.
func (c *catalog) plan(ctx context.Context, t Target) (p plan, err error) {
	p.backupHistory, err = c.pick(ctx, t.History)
	if err == nil {
		err = c.loadBase(ctx, p.backupHistory, t)
	}
	if err != nil {
		return p, err
	}
	p.base, p.revision = p.baseFor(t), t.Revision
	if p.base < 0 {
		err = fmt.Errorf("%w: history %s starts later, with %v", ErrNotArchived, p.id, p.fulls[0].Last)
		if len(c.all) > 1 {
			err = fmt.Errorf("%w; another history of the archive may have it: name that history", err)
		}
		return p, errors.Join(err, p.corrupt, p.unreadable)
	}
	if err := c.resolve(ctx, &p, t); errors.Is(err, ErrNotArchived) {
		return p, errors.Join(err, p.unreadable)
	} else if err != nil {
		return p, err
	}
	//mutant:false archive-lost-end-ignored
	if t.isNewest() && uint64(p.last) < c.records.reached(p.id).number {
		end, err := c.contiguousEnd(ctx, p.backupHistory, &p.fulls[p.base])
		return p, cmp.Or(err, p.gapAfter(end.Last.Point))
	}
	return p, nil
}

// loadBase reads the manifests that baseFor needs.
func (a *Archive) loadBase(ctx context.Context, h *backupHistory, t Target) error {
	byTime := func(a, b object) int { return a.Last.Time.Compare(b.Last.Time) }
	if !t.Time.IsZero() && !slices.IsSortedFunc(h.listedFulls(), byTime) {
		return a.loadManifests(ctx, h)
	}
	return a.loadUntil(ctx, h, smallAhead, func() bool { return !t.isBefore(h.fulls[0].Last.Point) })
}

// baseFor returns the last full backup that is not after the target, or -1.
func (h *backupHistory) baseFor(t Target) int {
	base := -1
	for i, full := range h.fulls {
		// Otherwise one backup with a clock in the far past would be the base for all earlier times. A small
		// step back is normal: a deposed leader can pin an older state after its successor has pinned a newer one.
		wrongClock := base >= 0 && !t.Time.IsZero() && h.fulls[base].Last.Time.Sub(full.Last.Time) > overlapMax
		if !t.isBefore(full.Last.Point) && !wrongClock {
			base = i
		}
	}
	return base
}

// resolve sets p.last, or rejects a target that the log after the base does not reach.
func (a *Archive) resolve(ctx context.Context, p *plan, t Target) (err error) {
	full := &p.fulls[p.base]
	if err := a.loadLog(ctx, p.backupHistory, full); err != nil {
		return err
	}
	// named is the highest index in any name, and end how far the log continues the base. Between them is a gap.
	named := p.lastIndex()
	end, unreadable := a.contiguousEnd(ctx, p.backupHistory, full)
	if unreadable != nil && (t.isNewest() || !isUnreadableObject(unreadable) || t.isAfter(end.Last.Point)) {
		return unreadable
	}
	for _, later := range p.fulls[p.base:] {
		if later.Last.Index == end.Last.Index { // the cluster was idle until then
			end = later.header
		}
	}
	switch p.last = end.Last.Index; {
	case t.Index != 0:
		p.last = min(p.last, t.Index)
	case t.Revision != 0 && t.Revision == full.Last.Revision:
		p.last = full.Last.Index
	case !t.Time.IsZero():
		p.last, err = a.indexAt(ctx, p.backupHistory, full, t.Time)
		if err == nil {
			err = a.checkTimed(ctx, p, t.Time)
		}
	}
	// A target after the end is not rounded down to it: the operator would get an older state than requested.
	beyond := p.last == end.Last.Index && t.isAfter(end.Last.Point)
	switch {
	case err != nil:
		return err
	case named > end.Last.Index && (beyond || t.isNewest()):
		return p.gapAfter(end.Last.Point)
	case beyond:
		return fmt.Errorf("%w: the last restorable moment of history %s is %v, which a restore without a "+
			"target takes", ErrNotArchived, p.id, end.Last)
	}
	return nil
}

// checkTimed rejects a time at which the entry after p.last may already have been committed. A restore would silently
// miss acknowledged writes, and an undo would delete them.
func (a *Archive) checkTimed(ctx context.Context, p *plan, at time.Time) error {
	linked, _ := chain(p.segments, p.fulls[p.base].Last.Index)
	i := slices.IndexFunc(linked, func(s segmentName) bool { return s.last > p.last })
	if i < 0 || at.Equal(p.fulls[p.base].Last.Time) {
		return nil
	}
	o, err := a.getSegment(ctx, linked[i])
	if errors.Is(err, ErrCorrupt) { // the restore does not need it
		return nil
	}
	isLate := func(r indexRange) bool { return r.After <= p.last && p.last < r.Last && !at.Before(r.Since) }
	if !slices.ContainsFunc(o.Late, isLate) {
		return err
	}
	return fmt.Errorf("%w: %w: choose a revision or an index instead, between %v and %v",
		ErrNotArchived, ErrTimeUnknown, o.After, o.Last)
}

func (h *backupHistory) gapAfter(end Point) error {
	err := fmt.Errorf("%w: history %s has a gap, where objects are missing or corrupt; the last restorable moment "+
		"before it is %v", ErrNotArchived, h.id, end)
	if i := slices.IndexFunc(h.fulls, func(o object) bool { return o.Last.Index > end.Index }); i >= 0 {
		return fmt.Errorf("%w, and the first one after it is %v", err, h.fulls[i].Last)
	}
	return err
}

// indexAt returns the last index after a full backup that was applied by the time at.
func (a *Archive) indexAt(ctx context.Context, h *backupHistory, full *object, at time.Time) (raft.Index, error) {
	linked, _ := chain(h.segments, full.Last.Index)
	earliest := full.Last.Time.Add(-overlapMax).UnixMicro()
	for i, name := range slices.Backward(linked) {
		if name.micros > at.UnixMicro() || i > 0 && name.micros < earliest { // the latter: its clock was wrong
			continue
		}
		s, err := a.readSegment(ctx, name)
		if isLost(err) { // other segments may have the same entries
			h.drop(name)
			if _, end := chain(h.segments, full.Last.Index); end >= name.last {
				return a.indexAt(ctx, h, full, at)
			}
		}
		if err != nil {
			return 0, err
		}
		last := max(full.Last.Index, s.After.Index)
		for _, m := range s.marks {
			if m.micros > at.UnixMicro() {
				break
			}
			last = max(last, m.index)
		}
		return last, nil
	}
	return full.Last.Index, nil
}
