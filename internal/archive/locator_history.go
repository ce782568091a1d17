package archive

import (
	"cmp"
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// newHistory returns the template for the manifests of a new history. reverted are this cluster's histories, of which
// the leader continues none. It reuses the ID that it has already chosen in this term, or each call would start
// another.
func (l *locator) newHistory(c *catalog, reverted []candidate) header {
	all := c.intact()
	earlier := []header{l.proposed}
	if was := l.shipper.current(); was.term != 0 {
		earlier = append(earlier, was.full)
	}
	for _, h := range earlier {
		// Its manifests are not written or not listed yet, or were deleted.
		if h.History != "" && !slices.Contains(all, c.find(h.History)) && !l.owner.isTaken(c.records, h.History) {
			return header{History: h.History, Started: h.Started, Replaces: h.Replaces, Named: h.Named}
		}
	}
	h := header{
		History: hexID(l.options.Rand()), Started: l.timeline.Now().UTC(), Replaces: l.predecessors(all, reverted),
		Named: l.options.Origin.Kind == datadir.RestoredByName,
	}
	if old := c.find(c.claim.History); old != nil && old.isUnreadable() && l.owner.hasClaimed(c, old) {
		h.Replaces = append(h.Replaces, old.id)
		reverted = []candidate{{backupHistory: old, endErr: old.unreadable}}
	}
	l.reportNewHistory(c, h, reverted)
	l.proposed = h
	return h
}

// reportNewHistory records in the log and the status why the leader continues none of its cluster's histories.
func (l *locator) reportNewHistory(c *catalog, h header, own []candidate) {
	log := l.options.Logger.With("history", h.History)
	if len(own) == 0 {
		log.Info("starting a new history in the archive", "replaces", h.Replaces)
		return
	}
	kept := own[0]
	if kept.isEndUnknown() {
		isAhead := max(kept.lastIndex(), raft.Index(c.records.reached(kept.id).number)) > l.timeline.Last().Index
		known := l.owner.evidenceFor(c.records, kept)
		isRefuted := kept.head.Index != 0 && known.decideDescent(kept.head) == descentRefuted
		if isAhead || isRefuted {
			l.countRevert()
		}
		l.countGap()
		log.Warn("failed to read the end of the archive; starting a new history", "kept-history", kept.id,
			"error", kept.endErr)
		return
	}
	log = log.With("kept-history", kept.id, "archived-index", uint64(kept.head.Index))
	var descents []descent // decided once, because a compaction can change them
	for _, o := range own {
		descents = append(descents, l.owner.evidenceFor(c.records, o).decideDescent(o.head))
	}
	if descents[0] == descentUnknown {
		l.countGap()
		log.Warn("failed to compare the log with the archive, because it was compacted; starting a new history")
		return
	}
	// After a second revert to the same copy, the lost entries may be in an earlier history than the kept one. Such
	// a history stays refuted, so without the exception a later move would count as another revert.
	if slices.Contains(descents, descentRefuted) && !l.hasOnlyMoved(c, own, descents) {
		l.countRevert()
	}
	log.Warn("this cluster does not continue its history, so it was reverted, copied or moved; starting a new one")
}

// hasOnlyMoved reports whether the log continues a history that the cluster wrote at other addresses.
func (l *locator) hasOnlyMoved(c *catalog, own []candidate, descents []descent) bool {
	for i, o := range own {
		if descents[i] == descentProven && c.isClaimed(o.id) && l.owner.hasMoved(c.records, o.backupHistory) {
			return true
		}
	}
	return false
}

// predecessors returns the histories that a new one replaces: those from which this cluster was restored, recovered or
// reverted, and all that have replaced those or were replaced by them. A cluster that was bootstrapped empty has none.
func (l *locator) predecessors(all []*backupHistory, reverted []candidate) (ids []string) {
	for _, h := range reverted {
		ids = append(ids, h.id)
	}
	o, previousIDs := cmp.Or(l.options.Restore, l.options.Origin), l.options.PreviousIDs
	if o.Kind == datadir.Migrated { // etcdutl and a second migration keep the cluster ID
		previousIDs = append(slices.Clone(previousIDs), l.options.Cluster)
	}
	// A snapshot file does not say which cluster it is from, so the addresses have to identify it.
	fromFile := o.History == 0 && (o.Kind == datadir.FromBackup || o.Kind == datadir.Migrated)
	isKnown := func(id string) bool { return slices.Contains(ids, id) }
	// Follow the links in both directions, until they lead to no further history.
	for n := -1; n < len(ids); {
		n = len(ids)
		for _, h := range all {
			m := h.newest()
			isSource := h.id == hexID(o.History) || fromFile && h.hadAnyOf(l.owner.addresses)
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
