package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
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
}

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
	own, err := u.candidates(ctx, &cat)
	if err != nil {
		return err
	}
	// Confirm after the listing. Otherwise a deposed leader would mistake its successor's uploads for a revert.
	//mutant:earlier 4 archive-leader-confirmed-before-the-listing
	if term != 0 && !u.confirm(ctx, term) {
		return errNoQuorum
	}
	c, err := u.cursorIn(ctx, &cat, own, term)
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
	u.stale, u.locatedAt, u.ownership.seen, u.ownership.reached = false, u.timeline.Now(), cat.records, ""
	u.update(func() {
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

// setConflict logs when a conflict starts and ends. The caller holds mu.
func (u *Uploader) setConflict(c conflict) {
	if was := u.conflict; c.err != nil && (was.err == nil || was.displaced != c.displaced) {
		u.options.Logger.Warn("found another history in the backup archive", "error", c.err)
	} else if c.err == nil && was.err != nil && u.term != 0 {
		u.options.Logger.Info("the conflict in the backup archive has ended", "history", u.full.History)
	}
	u.conflict = c
}

// cursorIn returns the end of the candidate that this member continues, or the start of a new history.
func (u *Uploader) cursorIn(ctx context.Context, cat *catalog, own []candidate, term raft.Term) (c cursor, err error) {
	i := slices.IndexFunc(own, func(h candidate) bool {
		if term == 0 { // a follower would report the history that a revert has abandoned as its current backup
			return !u.evidenceFor(cat.records, h).compare(h.head).Is(lineage.Forked)
		}
		return u.continues(cat.records, h) && !u.isTaken(cat.records, h.id) && !u.hasMoved(cat.records, h.history)
	})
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
		c.full = u.newHistory(cat, own)
	}
	return c, err
}

func (c *catalog) hasEncrypted(ctx context.Context) (bool, error) {
	for _, h := range c.intact() {
		end, err := c.loadHead(ctx, h)
		if c.maySkip(h.id, err) {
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
	self, addresses := clusterRecord(u.options.Cluster, u.source.Incarnations()), u.addresses
	for _, h := range c.intact() {
		if lineage.Compare(self, lineage.Record{Cluster: h.newest().Cluster}).IsOtherCluster() || h.unreadable != nil {
			continue
		}
		head, err := c.loadHead(ctx, h)
		if c.maySkip(h.id, err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		if h.isFrom(self, head) {
			own = append(own, candidate{history: h, head: head.Last, encrypted: head.Encrypted})
		}
	}
	for i := range own {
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
	if err != nil {
		return cursor{}, err
	}
	c := cursor{full: full.header, shipped: end.Last, key: end.Key}
	if !u.hasEntry(end.Last) && end.Last.Index < u.timeline.Last().Index {
		c.gapEnd = end.Last.Index + 1 // nothing proves that this log continues the archived one
	}
	if end.Last.Index > full.Last.Index {
		return c, nil
	}
	// Several full backups may have overtaken the log, on this leader or on earlier ones.
	for i := len(h.fulls) - 1; i > 0; i-- {
		from, next := h.fulls[i-1].Last, &h.fulls[i]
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

// newHistory returns the template for the manifests of a new history.
func (u *Uploader) newHistory(c *catalog, reverted []candidate) header {
	all, t := c.intact(), &u.ownership
	earlier := []header{t.proposed}
	if was, _ := u.snapshot(); was.term != 0 {
		earlier = append(earlier, was.full)
	}
	for _, h := range earlier {
		// Its manifests are not written or not listed yet, or were deleted.
		if h.History != "" && !slices.Contains(all, c.find(h.History)) && !u.isTaken(c.records, h.History) {
			return header{History: h.History, Started: h.Started, Replaces: h.Replaces, Named: h.Named}
		}
	}
	h := header{
		History: hexID(u.options.Rand()), Started: u.timeline.Now().UTC(), Replaces: u.predecessors(all, reverted),
		Named: u.options.Origin.Kind == datadir.RestoredByName,
	}
	u.reportNewHistory(c, h, reverted)
	t.proposed = h
	return h
}

// reportNewHistory records in the log and the status why the leader continues none of its cluster's histories.
func (u *Uploader) reportNewHistory(c *catalog, h header, own []candidate) {
	log := u.options.Logger.With("history", h.History)
	if len(own) == 0 {
		log.Info("starting a new history in the archive", "replaces", h.Replaces)
		return
	}
	kept := own[0]
	log = log.With("kept-history", kept.id, "archived-index", uint64(kept.head.Index))
	var descents []descent // decided once, because a compaction can change them
	for _, o := range own {
		descents = append(descents, u.evidenceFor(c.records, o).decideDescent(o.head))
	}
	if descents[0] == descentUnknown {
		u.update(func() { u.status.Gaps++ })
		log.Warn("failed to compare the log with the archive, because it was compacted; starting a new history")
		return
	}
	// After a second revert to the same copy, the lost entries may be in an earlier history than the kept one. Such
	// a history stays refuted, so without the exception a later move would count as another revert.
	if slices.Contains(descents, descentRefuted) && !u.hasOnlyMoved(c, own, descents) {
		u.update(func() { u.status.Reverts++ })
	}
	log.Warn("this cluster does not continue its history, so it was reverted, copied or moved; starting a new one")
}

// hasOnlyMoved reports whether the log continues a history that the cluster wrote at other addresses.
func (u *Uploader) hasOnlyMoved(c *catalog, own []candidate, descents []descent) bool {
	for i, o := range own {
		if descents[i] == descentProven && c.isClaimed(o.id) && u.hasMoved(c.records, o.history) {
			return true
		}
	}
	return false
}

// predecessors returns the histories that a new one replaces: those from which this cluster was restored, recovered or
// reverted, and all that have replaced those or were replaced by them. A cluster that was bootstrapped empty has none.
func (u *Uploader) predecessors(all []*history, reverted []candidate) (ids []string) {
	for _, h := range reverted {
		ids = append(ids, h.id)
	}
	o, previousIDs, addresses := u.options.Origin, u.options.Former, u.addresses
	if o.Kind == datadir.Migrated { // etcdutl and a second migration keep the cluster ID
		previousIDs = append(slices.Clone(previousIDs), u.options.Cluster)
	}
	// A snapshot file does not say which cluster it is from, so the addresses have to identify it.
	fromFile := o.History == 0 && (o.Kind == datadir.FromBackup || o.Kind == datadir.Migrated)
	isKnown := func(id string) bool { return slices.Contains(ids, id) }
	for n := -1; n < len(ids); {
		n = len(ids)
		for _, h := range all {
			m := h.newest()
			isSource := h.id == hexID(o.History) || fromFile && h.hadAnyOf(addresses)
			isLinked := isKnown(h.id) || slices.ContainsFunc(m.Replaces, isKnown)
			if isSource || isLinked || succeeds(previousIDs, m.Cluster) {
				ids = append(append(ids, h.id), m.Replaces...)
			}
		}
		slices.Sort(ids)
		ids = slices.Compact(ids)
	}
	return ids
}
