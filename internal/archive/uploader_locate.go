package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// errNoQuorum is not an archive failure: this member is probably no longer the leader.
var errNoQuorum = errors.New("leadership is not confirmed")

// candidate is a history that this cluster has written.
type candidate struct {
	*history
	head       position
	replacedBy int  // number of candidates that replace it
	passedOver bool // another candidate is the current history
	encrypted  bool
	// endErr is set if the history's end is unreadable. head is then an earlier entry, unless a record has that end.
	endErr         error
	hasRecordedEnd bool
}

func (c candidate) isEndUnknown() bool { return c.endErr != nil && !c.hasRecordedEnd }

var errNoRecipients = errors.New("the archive is encrypted, and this member has no encryption key: configure the " +
	"recipients on every member, or use a new location for unencrypted backups")

// confirm reports whether this member is still the leader of term, and has applied all that is committed.
func (u *Uploader) confirm(ctx context.Context, term raft.Term) bool {
	return u.source.Barrier(ctx) == nil && u.source.Leads() == term
}

// locate sets the cursor to the end of this cluster's history. The leader of term acquires that history, or starts a
// new one.
func (u *Uploader) locate(ctx context.Context, term raft.Term) error {
	was, backingUp := u.snapshot()
	//mutant:later 3 archive-objection-timeout-includes-the-listing
	readAt := u.timeline.Now()
	u.addresses = u.source.Addresses()
	cat, err := u.archive.read(ctx, u.ownership.holds)
	if err != nil && !isMissing(err) {
		return err
	}
	c, err := u.findCursor(ctx, &cat, term)
	if err == errNeedsAll {
		if err = cat.loadAll(ctx); err == nil {
			c, err = u.findCursor(ctx, &cat, term)
		}
	}
	var found conflict
	if err == nil && term != 0 {
		found, err = u.acquire(ctx, &cat, readAt, c.full)
	}
	if err != nil && !errors.Is(err, errWaiting) {
		return err
	}
	if err == nil {
		c.term = term
	}
	u.verify(c.shipped)
	now := u.timeline.Now()
	u.stale, u.locatedAt, u.checkedAt, u.comparedAt = false, now, now, now
	u.ownership.see(cat.records)
	u.ownership.listedAt, u.ownership.reached = now, ""
	u.update(func() {
		u.audited.isOutdated = true
		if c.full.History != was.full.History {
			u.audited.term = 0 // or the audit of one history would count for another
		}
		// During a full backup the store still shows the gap that it is about to close.
		if !backingUp || c.term != was.term || c.full.History != was.full.History {
			u.cursor = c
		}
		u.setConflict(found)
	})
	return nil
}

// errNeedsAll means that the choice of a history needs catalog.loadAll.
var errNeedsAll = errors.New("the catalog is incomplete")

func (u *Uploader) findCursor(ctx context.Context, cat *catalog, term raft.Term) (cursor, error) {
	own, err := u.candidates(ctx, cat)
	if err != nil {
		return cursor{}, err
	}
	// Confirm after the listing. Otherwise a deposed leader would mistake its successor's uploads for a revert.
	//mutant:earlier 2 archive-leader-confirmed-before-the-listing
	if term != 0 && !u.confirm(ctx, term) {
		return cursor{}, errNoQuorum
	}
	if was, _ := u.snapshot(); term != 0 && was.term == term && u.holdsUnreadable(cat, own, was.full.History) {
		return was, nil // the audit has a full backup taken
	}
	return u.cursorIn(ctx, cat, own, term)
}

// cursorIn returns the end of the candidate that this member continues, or the start of a new history.
func (u *Uploader) cursorIn(ctx context.Context, cat *catalog, own []candidate, term raft.Term) (c cursor, err error) {
	i := slices.IndexFunc(own, func(h candidate) bool {
		if term == 0 { // a follower would report the history that a revert has abandoned as its current backup
			return !u.evidenceFor(cat.records, h).compare(h.head).Is(lineage.Forked)
		}
		//mutant:false archive-unreadable-end-continued
		if h.isEndUnknown() {
			return false
		}
		return u.continues(cat.records, h) && !u.isTaken(cat.records, h.id) && !u.hasMoved(cat.records, h.history)
	})
	if !cat.isComplete && (i < 0 || !u.isClearChoice(cat, own[i])) {
		return c, errNeedsAll
	}
	if i < 0 {
		err = u.checkUnreadable(cat, own, term)
	} else if term == 0 {
		err = own[i].endErr
	}
	if err != nil {
		return c, err
	}
	encrypted := false
	if i >= 0 {
		c, err = u.resume(ctx, own[i].history, term)
		encrypted = own[i].encrypted
	} else if term != 0 {
		encrypted, err = cat.hasEncrypted(ctx)
	}
	switch {
	case err != nil:
	//mutant:false archive-encryption-not-inherited
	case encrypted && u.archive.Encrypt == nil:
		err = errNoRecipients
	case i < 0 && term != 0:
		if len(own) > 0 {
			u.verify(own[0].head) // or a compaction before the takeover would remove the proof of a move
		}
		c.full = u.newHistory(cat, own)
	}
	return c, err
}

// isClearChoice reports whether neither older manifests nor the predecessors of a history could change its choice.
func (u *Uploader) isClearChoice(c *catalog, h candidate) bool {
	return c.isClaimed(h.id) && h.hadAnyOf(u.addresses) && (len(c.all) == 1 || u.hasEntry(h.head))
}

// loadRivals reads the newest manifest of each history that is not a predecessor of the current one. One of them may be
// this cluster's, even if its log also continues the current one.
func (c *catalog) loadRivals(ctx context.Context) error {
	current := c.find(c.claim.History)
	for _, h := range c.all {
		if current != nil && len(current.fulls) > 0 && slices.Contains(current.newest().Replaces, h.id) {
			continue
		}
		if err := c.loadNewest(ctx, h); err != nil {
			return err
		}
	}
	return nil
}

func (c *catalog) hasEncrypted(ctx context.Context) (bool, error) {
	for _, h := range c.intact() {
		end, err := c.loadHead(ctx, h)
		if c.maySkip(h.id, err) || isUnreadableObject(err) {
			end, err = h.newest().header, nil
		}
		if err != nil || end.Encrypted {
			return end.Encrypted, err
		}
	}
	return c.claim.Encrypted, nil
}

// candidates returns this cluster's histories, the most likely one first. The cluster ID does not identify them: a
// cluster that is bootstrapped or restored again has the same ID, but other incarnations. A clone has the same
// incarnations too.
func (u *Uploader) candidates(ctx context.Context, c *catalog) (own []candidate, err error) {
	if err := c.loadRivals(ctx); err != nil {
		return nil, err
	}
	self, addresses := clusterRecord(u.options.Cluster, u.source.Incarnations()), u.addresses
	for _, h := range c.intact() {
		if lineage.Compare(self, lineage.Record{Cluster: h.newest().Cluster}).IsOtherCluster() {
			continue
		}
		if !c.isComplete && c.isRetired(h.id) && !h.hadAnyOf(addresses) { // it would sort after any clear choice
			continue
		}
		head, err := c.loadHead(ctx, h)
		if c.maySkip(h.id, err) {
			continue
		}
		if err != nil && !isUnreadableObject(err) {
			return nil, err
		}
		if h.isFrom(self, head) {
			own = append(own, candidate{history: h, head: head.Last, encrypted: head.Encrypted, endErr: err})
		}
	}
	for i := range own {
		c.loadRecordedEnd(ctx, &own[i])
		for _, o := range own {
			// A leader without evidence may have started o, while the next one had evidence, and continued.
			outgrewIt := own[i].head.Index > o.head.Index && c.isClaimed(own[i].id) && u.hasEntry(own[i].head)
			if slices.Contains(o.newest().Replaces, own[i].id) && !outgrewIt {
				own[i].replacedBy++
			}
			own[i].passedOver = own[i].passedOver || o.id != own[i].id && c.isClaimed(o.id)
		}
	}
	slices.SortStableFunc(own, func(a, b candidate) int {
		return cmp.Or(prefer(a.hadAnyOf(addresses), b.hadAnyOf(addresses)),
			prefer(u.hasEntry(a.head), u.hasEntry(b.head)),
			cmp.Compare(a.replacedBy, b.replacedBy), prefer(c.isClaimed(a.id), c.isClaimed(b.id)),
			cmp.Compare(b.head.Index, a.head.Index))
	})
	return own, nil
}

// prefer sorts true before false.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// resume returns the cursor at the end of what is restorable in a history.
func (u *Uploader) resume(ctx context.Context, h *history, term raft.Term) (cursor, error) {
	full := h.newest()
	end, err := u.archive.contiguousEnd(ctx, h, full)
	if err != nil && !isUnreadableObject(err) {
		return cursor{}, err
	}
	c := cursor{full: full.header, manifest: full.name, shipped: end.Last, key: end.Key}
	if !u.hasEntry(end.Last) && end.Last.Index < u.timeline.Last().Index {
		c.gapEnd = end.Last.Index + 1 // nothing proves that this log continues the archived one
	}
	if end.Last.Index > full.Last.Index {
		return c, nil
	}
	c, err = u.resumeOvertaken(ctx, h, term, c)
	if isUnreadableObject(err) { // new backups do not need it
		err = nil
	}
	return c, err
}

// resumeOvertaken moves the cursor back if full backups have overtaken the log, on this leader or on earlier ones.
func (u *Uploader) resumeOvertaken(ctx context.Context, h *history, term raft.Term, c cursor) (_ cursor, err error) {
	for i := len(h.fulls) - 1; h.fulls[i].Archived < h.fulls[i].Last.Index; {
		if i, err = u.archive.fullBefore(ctx, h, i); err != nil || i < 0 {
			return c, err
		}
		from, next := h.fulls[i].Last, &h.fulls[i+1]
		if from.Index == next.Last.Index {
			continue
		}
		last, err := u.archive.contiguousEndFrom(ctx, h.id, from)
		if err != nil || last.Index >= next.Last.Index {
			return c, err
		}
		if local, ok := u.localPosition(last.Index); ok && local.matches(last) {
			c.shipped = last
		} else if term != 0 && last.Index >= next.Archived { // otherwise segments were deleted
			return c, u.recordGap(ctx, h.id, last.Index, next.Last.Index)
		} else {
			break
		}
	}
	return c, nil
}
