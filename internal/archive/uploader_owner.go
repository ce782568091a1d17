package archive

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// Nothing in a data directory distinguishes a clone from its original, or a drill from the restore of a lost cluster.
// The only difference is whether the original is still running. So a new leader writes a question record, and the
// history's holder, if it is running, responds with an objection record.

const (
	// pollMax is the longest time between two listings of the records by a leader.
	pollMax = 2 * time.Second
	// rivalRounds is the number of LogIntervals within which a rival renews its record. It counts as running for three
	// times as long.
	rivalRounds = 15
)

// ownership is a leader's state in the ownership protocol, for one term. StepLog owns it.
type ownership struct {
	term     raft.Term
	proposed header              // a new history, while its leader waits for an objection
	asked    map[string]question // by history
	holds    string              // the history for which it has written a record
	seen     records             // the records at the last locate
	reached  string              // the history whose end it has recorded since then
}

type question struct {
	at   time.Time
	last raft.Index // the history's last index when it was asked
}

// conflict describes another cluster's use of the archive.
type conflict struct {
	err       error
	displaced bool // a restore would not choose this cluster's history by default
}

// errWaiting is not a failure: the history's holder still has time to object.
var errWaiting = errors.New("waiting for an objection")

func (u *Uploader) pollInterval() time.Duration { return min(u.options.LogInterval, pollMax) }

// objectionTimeout is how long a leader waits for an objection. It expires just before the second poll after a
// question.
func (u *Uploader) objectionTimeout() time.Duration { return u.pollInterval() * 7 / 4 }

// write stores an ownership record of this process. Its timestamps increase monotonically, even if the clock does not.
func (u *Uploader) write(ctx context.Context, r record, h header) error {
	if r.writer == 0 {
		r.writer = u.id
	}
	u.recordedAt = max(u.recordedAt+1, u.timeline.Now().UnixMicro())
	r.micros, h.Cluster, h.Member = u.recordedAt, u.options.Cluster, u.options.Member
	return u.archive.putRecord(ctx, r, h)
}

// isTaken reports whether another cluster holds a history. This member's leadership was confirmed after the listing, so
// no other leader of its own cluster has written in the same or a later term.
func (u *Uploader) isTaken(all records, history string) bool {
	holder, term := all.holder(history), uint64(u.ownership.term)
	//mutant:false archive-clone-continues
	return holder.number >= term && holder.writer != u.id || all.hasObjection(history, term, u.id)
}

// mayBeForeign reports whether the holder of one of this cluster's histories may be a running clone. It cannot be if
// this process has been in the cluster since that holder's term.
func (u *Uploader) mayBeForeign(holder record) bool {
	return u.predatesStart(holder) && holder.kind != kindReleased
}

// predatesStart reports whether there is a holder, and its term is older than this process's first.
func (u *Uploader) predatesStart(holder record) bool {
	return holder.kind != "" && holder.number < uint64(u.firstTerm)
}

// hasMoved reports whether this cluster started at other addresses than the history's. It may be a clone whose original
// is down, so it gets its own history.
func (u *Uploader) hasMoved(all records, h *history) bool {
	return u.predatesStart(all.holder(h.id)) && u.ownership.holds != h.id && !h.hadAnyOf(u.addresses)
}

// isMoving reports whether a sole member may be about to change its listed address, which it does after its election.
func (u *Uploader) isMoving(holder record) bool {
	listed := u.addresses
	return u.predatesStart(holder) && len(listed) == 1 && u.options.Advertise != "" && listed[0] != u.options.Advertise
}

// sendObjections writes an objection to each question about the history that this leader holds.
func (u *Uploader) sendObjections(ctx context.Context, all records) error {
	t := &u.ownership
	for _, r := range all {
		if r.kind != kindQuestion || r.history != t.holds || r.writer == u.id || u.isTaken(all, t.holds) ||
			all.hasObjection(r.history, r.number, r.writer) {
			continue
		}
		// Confirm after the listing. Otherwise a deposed leader would object to its successor.
		if !u.confirm(ctx, t.term) {
			return errNoQuorum
		}
		r.kind = kindObjection
		if err := u.write(ctx, r, header{}); err != nil {
			return err
		}
	}
	return nil
}

// askHolders writes a question for each history, and returns errWaiting until the holders have had time to object.
// readAt is a time from before the catalog was read.
func (u *Uploader) askHolders(ctx context.Context, readAt time.Time, histories ...*history) (waiting error) {
	t := &u.ownership
	for _, h := range histories {
		q, asked := t.asked[h.id]
		if !asked {
			r := record{kind: kindQuestion, history: h.id, number: uint64(t.term)}
			if err := u.write(ctx, r, header{}); err != nil {
				return err
			}
			t.asked[h.id] = question{u.timeline.Now(), h.lastIndex()}
		}
		if !asked || readAt.Sub(q.at).Abs() < u.objectionTimeout() {
			waiting = errWaiting
		}
	}
	return waiting
}

// acquire records this leader as the holder of m's history, and makes that history the current one if it may.
func (u *Uploader) acquire(ctx context.Context, c *catalog, readAt time.Time, m header) (conflict, error) {
	id, t := m.History, &u.ownership
	h, holder := c.find(id), c.records.holder(id)
	if h != nil && t.holds != id && (u.mayBeForeign(holder) || u.isMoving(holder)) {
		if err := u.askHolders(ctx, readAt, h); err != nil {
			return conflict{}, err
		}
	}
	others, claims := c.others(id), false
	if c.isClaimed(id) { // this cluster is running, so no history that has appeared since can have replaced it
		claims = slices.ContainsFunc(others, func(s claimEntry) bool { return !slices.Contains(c.claim.Others, s) })
	} else {
		var err error
		if claims, err = u.mayTakeOver(ctx, c, readAt, m, others); err != nil {
			return conflict{}, err
		}
	}
	if claims {
		claim := header{Incarnations: u.source.Incarnations(), Encrypted: u.archive.Encrypt != nil, Others: others}
		claim.Ends = c.endsForClaim(ctx)
		r := record{kind: kindClaim, history: id, number: c.records.nextGeneration()}
		if err := u.write(ctx, r, claim); err != nil {
			return conflict{}, err
		}
		c.claimed, c.claim = []string{id}, claim
	}
	found, err := u.conflictIn(ctx, c, id)
	if err != nil {
		return found, err
	}
	return found, u.hold(ctx, c.records, id, found.displaced)
}

// mayTakeOver reports whether m's history replaces the current one. If so, it records the end of the replaced one in
// others.
func (u *Uploader) mayTakeOver(
	ctx context.Context, c *catalog, readAt time.Time, m header, others []claimEntry,
) (bool, error) {
	previous, err := u.previous(ctx, c, m.History)
	if err != nil {
		return false, err
	}
	m.Cluster, m.Incarnations = u.options.Cluster, u.source.Incarnations()
	var running []*history
	ends := map[string]Point{}
	for _, h := range previous {
		if c.records.hasObjection(h.id, uint64(u.ownership.term), u.id) {
			return false, nil
		}
		own, err := c.isOwn(ctx, h, &m)
		if err != nil {
			return false, err
		}
		if !own {
			if ok, err := u.mayReplace(ctx, c, h, m); !ok {
				return false, err
			}
			ends[h.id] = Point{Index: h.lastIndex(), Time: h.lastFullAt.UTC()}
		}
		if c.records.holder(h.id).kind != kindReleased {
			running = append(running, h)
		}
	}
	//mutant:false archive-takeover-without-asking
	if err := u.askHolders(ctx, readAt, running...); err != nil {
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
func (u *Uploader) previous(ctx context.Context, c *catalog, id string) (found []*history, err error) {
	for _, claimed := range c.claimed {
		found = append(found, c.find(claimed))
	}
	if len(found) == 0 {
		found, err = c.infer(ctx, c.intact())
	}
	return slices.DeleteFunc(slices.Clone(found), func(h *history) bool { return h == nil || h.id == id }), err
}

// isOwn reports whether a history is a twin of m's, or one of the same cluster that has lost its manifests.
func (c *catalog) isOwn(ctx context.Context, h *history, m *header) (bool, error) {
	if len(h.fulls) == 0 { // without an intact claim either, nothing shows that it is foreign
		return c.claim.History != h.id || c.claim.isTwinOf(m), nil
	}
	end, err := c.loadHead(ctx, h) // the members may all have been replaced since the manifest
	return h.newest().isTwinOf(m) && end.hasMemberOf(m.Incarnations), err
}

// mayReplace reports whether the new history of m may replace h, provided that h's holder is gone. A history that
// started without replacing h is left to an operator: a drill must not take over when production fails.
func (u *Uploader) mayReplace(ctx context.Context, c *catalog, h *history, m header) (bool, error) {
	if u.ownership.holds == m.History || m.Last.Index != 0 || len(h.fulls) == 0 || !slices.Contains(m.Replaces, h.id) {
		return false, nil
	}
	end, err := c.loadHead(ctx, h)
	if err != nil {
		return false, err
	}
	copied := h.newest().Cluster == m.Cluster && end.hasMemberOf(m.Incarnations) // reverted, cloned or moved
	if copied && u.continues(candidate{history: h, head: end.Last}) {
		return true, nil
	}
	q, asked := u.ownership.asked[h.id]
	addresses, o := u.addresses, u.options.Origin
	switch source := c.find(hexID(o.History)); {
	case asked && h.lastIndex() > q.last: // 0.3.0 never objects, but it may write
		return false, nil
	case copied:
		return h.hadAnyOf(addresses), nil
	case decideLoss(o, h.id, ancestryOf(h.newest().Cluster, u.options.Former), end.Last) < LossPossible:
		return true, nil
	case o.Kind == datadir.Recovered: // the operator wanted the newest data, but the archive has newer data
		return false, nil
	default: // a rollback, unless it is at other addresses
		return h.hadAnyOf(addresses) || source != nil && source.hadAnyOf(addresses), nil
	}
}

// conflictIn returns a conflict if a restore would not choose this cluster's history, or if a rival is writing.
func (u *Uploader) conflictIn(ctx context.Context, c *catalog, id string) (conflict, error) {
	found, err := c.contenders(ctx)
	if err != nil && !errors.Is(err, ErrCorrupt) {
		return conflict{}, err
	}
	found = slices.DeleteFunc(slices.Clone(found), func(h *history) bool { return h.id == id })
	//mutant:false archive-conflict-not-reported
	if len(found) > 0 || !c.isClaimed(id) {
		return conflict{fmt.Errorf("a restore would not take this cluster's history %s by default, because of "+
			"history %s%s: promote the right one", id, joinIDs(found), u.lostIn(ctx, c, found)), true}, nil
	}
	for _, r := range c.records {
		if r.kind == kindRival && r.history != id && r == c.records.holder(r.history) &&
			u.since(r.time()) < 3*rivalRounds*u.options.LogInterval {
			return conflict{err: fmt.Errorf("another cluster writes history %s to this archive, in which this "+
				"cluster's history %s stays current: stop it, or give it another archive", r.history, id)}, nil
		}
	}
	return conflict{}, nil
}

// lostIn describes the writes that a recovery lost, and that another history still has.
func (u *Uploader) lostIn(ctx context.Context, c *catalog, others []*history) string {
	if u.options.Origin.Kind != datadir.Recovered {
		return ""
	}
	for _, h := range others {
		if len(h.fulls) == 0 || !slices.Contains(u.options.Former, h.newest().Cluster) {
			continue
		}
		switch loss, end, err := c.lossIn(ctx, h, u.options.Origin, u.options.Former); {
		case err != nil:
		case loss == LossCertain:
			return fmt.Sprintf(", which has writes that the recovery has lost, up to %v", end)
		case loss == LossPossible:
			return fmt.Sprintf(", which may have writes that the recovery has lost, up to %v", end)
		}
	}
	return ""
}

// hold writes this leader's ownership record if the archive does not have it, and deletes the records that it
// supersedes.
func (u *Uploader) hold(ctx context.Context, all records, id string, displaced bool) error {
	r := record{kind: kindWriting, history: id, number: uint64(u.ownership.term)}
	if displaced {
		r.kind = kindRival
	}
	last := all.holder(id)
	due := displaced && u.since(last.time()) >= rivalRounds*u.options.LogInterval/2
	if last.kind == r.kind && last.number == r.number && !due {
		u.ownership.holds = id
		return nil
	}
	if err := u.write(ctx, r, header{}); err != nil {
		return err
	}
	u.ownership.holds = id
	for _, old := range all {
		obsolete := old.history == id && old.number < r.number || old.writer == u.id && old.history == id ||
			old.writer == u.id && old.kind == kindQuestion
		// A failure is harmless here, and pruning reports it.
		if obsolete && old.kind != kindClaim && old.kind != kindReached && u.archive.delete(ctx, old.name) != nil {
			break
		}
	}
	return nil
}

// recordEnd records how far the history is restorable, if that has changed.
func (u *Uploader) recordEnd(ctx context.Context, all records) error {
	c, _ := u.snapshot()
	id, end := c.full.History, c.full.Last
	if c.shipped.Index > end.Index {
		end = c.shipped
	}
	if !c.isRestorable() || uint64(end.Index) <= all.reached(id).number {
		return nil
	}
	err := u.write(ctx, record{kind: kindReached, history: id, number: uint64(end.Index)}, header{Last: end})
	for _, old := range all {
		if err != nil || old.kind == kindReached && old.history == id && u.archive.delete(ctx, old.name) != nil {
			break
		}
	}
	return err
}
