package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// locator finds the history that this member's log continues, and the cursor at its end. StepLog drives it. locate
// reads the whole catalog, so a leader calls it only after an election, a failure, or a sign that the archive has
// changed.
//
//  1. It finds the candidates: the histories that this cluster, or a copy of its disks, has written.
//  2. A leader confirms that it still leads, and so has applied all that its cluster has archived.
//  3. It takes the first candidate whose last entry is in its log, and that no other cluster holds. Without one, a
//     leader starts a new history, which lists the candidates as its predecessors.
//  4. A leader acquires the history from its last holder: see owner.
//
// A follower writes nothing. It may be behind, so it takes the first candidate that does not contradict its log.
type locator struct {
	*shared
	shipper *shipper
	owner   *owner

	isFullRequested func() bool // see checkVanished

	isStale   bool // the cursor must be checked against the store
	locatedAt time.Time

	// These last for one term of this member's leadership.
	proposed header    // a new history, while its leader waits for an objection
	deniedAt time.Time // see denialRounds
}

// candidate is a history that this cluster has written.
type candidate struct {
	*backupHistory
	head       position // its last entry, also beyond a gap
	replacedBy int      // number of candidates that replace it
	passedOver bool     // another candidate is the current history
	encrypted  bool
	// endErr is set if the history's end is unreadable. head is then an earlier entry, unless a record has that end.
	endErr         error
	hasRecordedEnd bool
}

func (c candidate) isEndUnknown() bool { return c.endErr != nil && !c.hasRecordedEnd }

var errNoRecipients = errors.New("the archive is encrypted, and this member has no encryption key: configure the " +
	"recipients on every member, or use a new location for unencrypted backups")

func (l *locator) forgetTerm() { l.proposed, l.deniedAt = header{}, time.Time{} }

// locate returns the cursor at the end of this cluster's history. The leader of term acquires that history, or starts
// a new one. While it waits for an objection, the cursor has no term.
func (l *locator) locate(ctx context.Context, term raft.Term) (cursor, conflict, error) {
	//mutant:later 3 archive-objection-timeout-includes-the-listing
	readAt := l.timeline.Now()
	l.owner.readAddresses()
	cat, err := l.archive.read(ctx, l.owner.holds)
	if err != nil && !isMissing(err) {
		return cursor{}, conflict{}, err
	}
	c, err := l.findCursor(ctx, &cat, term)
	if err == errNeedsAll {
		err = cat.loadAll(ctx)
		if err == nil {
			c, err = l.findCursor(ctx, &cat, term)
		}
	}
	if err == errNewlyMarked {
		return l.locate(ctx, term)
	}
	var found conflict
	if err == nil && term != 0 {
		found, err = l.owner.acquire(ctx, &cat, readAt, c.full)
	}
	if err != nil && !errors.Is(err, errWaiting) {
		return cursor{}, conflict{}, err
	}
	if err == nil {
		c.term = term
	}
	l.isStale, l.locatedAt = false, l.timeline.Now()
	l.owner.verify(c.shipped)
	l.owner.see(cat.records)
	l.owner.restartPeriod(l.locatedAt)
	return c, found, nil
}

// errNeedsAll means that the choice of a history needs catalog.loadAll.
var errNeedsAll = errors.New("the catalog is incomplete")

func (l *locator) findCursor(ctx context.Context, cat *catalog, term raft.Term) (cursor, error) {
	own, err := l.candidates(ctx, cat)
	if err != nil {
		return cursor{}, err
	}
	// Confirm after the listing. Otherwise a deposed leader would mistake its successor's uploads for a revert.
	//mutant:earlier 2 archive-leader-confirmed-before-the-listing
	if term != 0 && !l.confirm(ctx, term) {
		return cursor{}, errNoQuorum
	}
	//mutant:false older-state-becomes-the-current-history
	if term != 0 {
		if err := l.reportLoss(ctx, cat, own); err != nil {
			return cursor{}, err
		}
	}
	was := l.shipper.current()
	if term != 0 && was.term == term && l.holdsUnreadable(cat, own, was.full.History) {
		return was, nil // the audit has a full backup taken
	}
	return l.cursorIn(ctx, cat, own, term)
}

// cursorIn returns the end of the candidate that this member continues, or the start of a new history.
func (l *locator) cursorIn(ctx context.Context, cat *catalog, own []candidate, term raft.Term) (c cursor, err error) {
	// i is the candidate to continue, or -1.
	i := slices.IndexFunc(own, func(h candidate) bool {
		if term == 0 { // a follower would report the history that a revert has abandoned as its current backup
			return !l.owner.evidenceFor(cat.records, h).compare(h.head).Is(lineage.Forked)
		}
		//mutant:false archive-unreadable-end-continued
		if h.isEndUnknown() {
			return false
		}
		isOthers := l.owner.isTaken(cat.records, h.id) || l.owner.hasMoved(cat.records, h.backupHistory)
		return l.owner.continues(cat.records, h) && !isOthers
	})
	if !cat.isComplete && (i < 0 || !l.isClearChoice(cat, own[i])) {
		return c, errNeedsAll
	}
	// A history that is only unreadable, or a store that is not mounted, is no reason to start a new one.
	if i < 0 {
		err = l.checkUnreadable(cat, own, term)
	} else if term == 0 {
		err = own[i].endErr
	}
	if len(own) > 0 {
		l.markBackup()
	} else if err == nil {
		err = l.checkVanished(ctx, cat, term)
	}
	if err != nil {
		return c, err
	}
	// A member without a key must not add plain objects to an encrypted archive.
	encrypted := false
	if i >= 0 {
		c, err = l.resume(ctx, own[i].backupHistory, term)
		encrypted = own[i].encrypted
	} else if term != 0 {
		encrypted, err = cat.hasEncrypted(ctx)
	}
	switch {
	case err != nil:
	//mutant:false archive-encryption-not-inherited
	case encrypted && l.archive.Encrypt == nil:
		err = errNoRecipients
	case i < 0 && term != 0:
		if len(own) > 0 {
			l.owner.verify(own[0].head) // or a compaction before the takeover would remove the proof of a move
		}
		c.full = l.newHistory(cat, own)
	}
	return c, err
}

// isClearChoice reports whether neither older manifests nor the predecessors of a history could change its choice.
func (l *locator) isClearChoice(c *catalog, h candidate) bool {
	return c.isClaimed(h.id) && h.hadAnyOf(l.owner.addresses) && (len(c.all) == 1 || l.shipper.hasEntry(h.head))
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
func (l *locator) candidates(ctx context.Context, c *catalog) (own []candidate, err error) {
	if err := c.loadRivals(ctx); err != nil {
		return nil, err
	}
	self, addresses := lineage.OfCluster(l.options.Cluster, l.source.Incarnations()), l.owner.addresses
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
			own = append(own, candidate{backupHistory: h, head: head.Last, encrypted: head.Encrypted, endErr: err})
		}
	}
	// Note which candidates another one has replaced, or has been preferred to.
	for i := range own {
		c.loadRecordedEnd(ctx, &own[i])
		for _, o := range own {
			// A leader without evidence may have started o, while the next one had evidence, and continued.
			isAhead := own[i].head.Index > o.head.Index
			outgrewIt := isAhead && c.isClaimed(own[i].id) && l.shipper.hasEntry(own[i].head)
			if slices.Contains(o.newest().Replaces, own[i].id) && !outgrewIt {
				own[i].replacedBy++
			}
			own[i].passedOver = own[i].passedOver || o.id != own[i].id && c.isClaimed(o.id)
		}
	}
	// Prefer one that was written at these addresses, whose end is in this log, that is not replaced, that is the
	// current one, and that is the longest, in this order.
	slices.SortStableFunc(own, func(a, b candidate) int {
		return cmp.Or(prefer(a.hadAnyOf(addresses), b.hadAnyOf(addresses)),
			prefer(l.shipper.hasEntry(a.head), l.shipper.hasEntry(b.head)),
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
func (l *locator) resume(ctx context.Context, h *backupHistory, term raft.Term) (cursor, error) {
	full := h.newest()
	end, err := l.archive.contiguousEnd(ctx, h, full)
	if err != nil && !isUnreadableObject(err) {
		return cursor{}, err
	}
	c := cursor{full: full.header, manifest: full.name, shipped: end.Last, key: end.Key}
	if !l.shipper.hasEntry(end.Last) && end.Last.Index < l.timeline.Last().Index {
		c.gapEnd = end.Last.Index + 1 // nothing proves that this log continues the archived one
	}
	if end.Last.Index > full.Last.Index {
		return c, nil
	}
	c, err = l.resumeOvertaken(ctx, h, term, c)
	if isUnreadableObject(err) { // new backups do not need it
		err = nil
	}
	return c, err
}

// resumeOvertaken moves the cursor back if full backups have overtaken the log, on this leader or on earlier ones. A
// full backup at index 400 may be complete while the segments end at 250. Continuing after 400 would leave the states
// between unrestorable, so the cursor returns to 250 if this member still has that entry. Otherwise a leader records
// the gap.
func (l *locator) resumeOvertaken(
	ctx context.Context, h *backupHistory, term raft.Term, c cursor,
) (_ cursor, err error) {
	for i := len(h.fulls) - 1; h.fulls[i].Archived < h.fulls[i].Last.Index; {
		i, err = l.archive.fullBefore(ctx, h, i)
		if err != nil || i < 0 {
			return c, err
		}
		from, next := h.fulls[i].Last, &h.fulls[i+1]
		if from.Index == next.Last.Index {
			continue
		}
		last, err := l.archive.contiguousEndFrom(ctx, h.id, from)
		if err != nil || last.Index >= next.Last.Index {
			return c, err
		}
		if local, ok := l.localPosition(last.Index); ok && local.matches(last) {
			c.shipped = last
		} else if term != 0 && last.Index >= next.Archived { // otherwise segments were deleted
			return c, l.shipper.recordGap(ctx, h.id, last.Index, next.Last.Index)
		} else {
			break
		}
	}
	return c, nil
}
