package archive

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
)

// mayTakeOver reports whether m's history replaces the current one. If so, it records the end of the replaced one in
// others.
func (o *owner) mayTakeOver(
	ctx context.Context, c *catalog, readAt time.Time, m header, others []claimEntry,
) (bool, error) {
	previous, err := o.previous(ctx, c, m.History)
	if err != nil {
		return false, err
	}
	m.Cluster, m.Incarnations = o.options.Cluster, o.source.Incarnations()
	// Each history that is current now must allow the takeover, and each whose holder may still run must be asked.
	var running []*backupHistory
	ends := map[string]Point{}
	for _, h := range previous {
		t, err := o.takeoverOf(ctx, c, h, m)
		if c.maySkip(h.id, cmp.Or(err, h.unreadable)) { // its end is unknown, so an operator decides
			return false, nil
		}
		if err != nil || !t.isAllowed() {
			return false, err
		}
		if !t.own {
			ends[h.id] = Point{Index: h.lastIndex(), Time: h.lastFullAt.UTC()}
		}
		if c.records.holder(h.id).kind != kindReleased {
			running = append(running, h)
		}
	}
	//mutant:false archive-takeover-without-asking
	if err := o.askHolders(ctx, readAt, running...); err != nil {
		return false, err
	}
	for i, s := range others {
		if end, ok := ends[s.History]; ok {
			others[i] = claimEntry{History: s.History, End: end}
		}
	}
	return true, nil
}

// previous returns the histories that id must replace to become the current one.
func (o *owner) previous(ctx context.Context, c *catalog, id string) (found []*backupHistory, err error) {
	for _, claimed := range c.claimed {
		found = append(found, c.find(claimed))
	}
	if len(found) == 0 {
		found, err = c.infer(ctx, c.intact())
	}
	return slices.DeleteFunc(slices.Clone(found), func(h *backupHistory) bool { return h == nil || h.id == id }), err
}

// isOwn reports whether a history is a twin of m's (see isTwinOf), or one of the same cluster that has lost its
// manifests. In both cases the cluster has only lost track of it, and may replace it.
func (c *catalog) isOwn(ctx context.Context, h *backupHistory, m *header) (bool, error) {
	if len(h.fulls) == 0 { // without an intact claim either, nothing shows that it is foreign
		return c.claimErr == nil && (c.claim.History != h.id || c.claim.isTwinOf(m)), nil
	}
	end, err := c.loadHead(ctx, h)
	if isUnreadableObject(err) {
		return false, nil
	}
	return h.newest().isTwinOf(m) && h.isFrom(m.writtenBy(), end), err
}

// takeoverOf compares h with the history of m. It stops making requests once they cannot change the decision.
func (o *owner) takeoverOf(ctx context.Context, c *catalog, h *backupHistory, m header) (t takeover, err error) {
	t.objected = c.records.hasObjection(h.id, uint64(o.term), o.id)
	if t.objected {
		return t, nil
	}
	isStarting := o.holds != m.History && m.Last.Index == 0
	q, asked := o.asked[h.id]
	if h.isUnreadable() { // it counts as reverted, and only its claim says where it was written
		t.succeeds = isStarting && slices.Contains(m.Replaces, h.id)
		t.copied, t.here = true, o.hasClaimed(c, h) && sharesAny(c.claim.Addresses, o.addresses)
		err = c.loadLog(ctx, h, &object{header: header{Last: position{Point: Point{Index: h.lastFull}}}})
		t.grew = asked && h.lastIndex() > q.last
		return t, err
	}
	t.succeeds = isStarting && len(h.fulls) > 0 && slices.Contains(m.Replaces, h.id)
	t.own, err = c.isOwn(ctx, h, &m)
	if err != nil || t.own || !t.succeeds {
		return t, err
	}
	end, err := c.loadHead(ctx, h)
	isEndKnown := err == nil
	if !isEndKnown && (!isUnreadableObject(err) || c.maySkip(h.id, err)) {
		return t, err
	}
	origin := o.options.Origin
	// A force inherits the takeover that its restored cluster had yet to make. If that cluster has written h after all,
	// the force may lack its writes.
	//mutant:true 2 force-replaces-its-own-source
	if o.options.Restore.Kind != 0 && !slices.Contains(end.Incarnations, o.options.Incarnation) {
		origin = o.options.Restore
	}
	source := c.find(hexID(origin.History))
	t.copied = h.isFrom(m.writtenBy(), end)
	t.continues = t.copied && isEndKnown && o.continues(c.records, candidate{backupHistory: h, head: end.Last})
	t.grew = asked && h.lastIndex() > q.last
	t.recovered = origin.Kind == datadir.Recovered
	t.loss = lineage.LossPossible
	if isEndKnown {
		t.loss = decideLoss(origin, o.options.PreviousIDs, h.id, h.newest().Cluster, end.Last)
	}
	t.here = h.hadAnyOf(o.addresses)
	t.sourceHere = source != nil && source.hadAnyOf(o.addresses)
	return t, nil
}
