package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/lineage"
	"github.com/balsa-raft/balsa/internal/must"
	"github.com/balsa-raft/balsa/raft"
)

// Nothing in a data directory distinguishes a clone from its original, or a drill from the restore of a lost cluster.
// The only difference is whether the original is still running. So a new leader writes a question record, and the
// history's holder, if it is running, responds with an objection record.

const (
	// pollMax is the longest time between two polls of a leader.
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
	seen     records             // the last listing
	deniedAt time.Time           // see denialRounds
	listings int                 // how many more polls list the records in any case
	listedAt time.Time           // of the last periodic listing
	reached  string              // the history whose end it has recorded since then
}

type question struct {
	at         time.Time
	last       raft.Index // the history's last index when it was asked
	isSignaled bool
}

// errWaiting is not a failure: the history's holder still has time to object.
var errWaiting = errors.New("waiting for an objection")

func (u *Uploader) pollInterval() time.Duration { return min(u.options.LogInterval, pollMax) }

// objectionTimeout is how long a leader waits for an objection. It expires just before a poll.
func (u *Uploader) objectionTimeout() time.Duration {
	timeout := u.pollInterval() * 7 / 4
	if u.isMisplaced() {
		// A clone of a running sole member keeps the listed address, and would write into its original's history. So it
		// also waits for an original that is busy with a slow upload. Any longer, and a shutdown could not wait for it.
		timeout *= 2
	}
	return timeout
}

// write stores an ownership record of this process. Its timestamps increase monotonically, even if the clock does not.
func (u *Uploader) write(ctx context.Context, r record, h header) error {
	// Otherwise a store that accepts uploads, but fails their verification, would get another record at each step.
	if u.hasFailedRecord {
		if err, _ := u.tryWrite(ctx, recordDir); err != nil {
			return err
		}
	}
	if r.writer == 0 {
		r.writer = u.id
	}
	u.recordedAt = max(u.recordedAt+1, u.timeline.Now().UnixMicro())
	r.micros, h.Cluster, h.Member = u.recordedAt, u.options.Cluster, u.options.Member
	err := u.archive.putRecord(ctx, r, h)
	u.hasFailedRecord = err != nil
	return err
}

func (u *Uploader) leader() leader {
	return leader{id: u.id, term: uint64(u.ownership.term), firstTerm: uint64(u.firstTerm)}
}

// isTaken reports whether another cluster holds a history.
func (u *Uploader) isTaken(all records, history string) bool {
	return u.leader().decideAccess(all, history) == accessDenied
}

// hasMoved reports whether this cluster started at other addresses than the history's. It may be a clone whose original
// is down, so it gets its own history.
func (u *Uploader) hasMoved(all records, h *history) bool {
	return u.leader().startedAfter(all.holder(h.id)) && u.ownership.holds != h.id && !h.hadAnyOf(u.addresses)
}

// isMoving reports whether a sole member may be about to change its listed address, which it does after its election.
func (u *Uploader) isMoving(holder record) bool {
	return u.isMisplaced() && u.leader().startedAfter(holder)
}

// isMisplaced reports whether this is a sole member that is listed at another address than its own.
func (u *Uploader) isMisplaced() bool {
	return len(u.addresses) == 1 && u.options.Advertise != "" && u.addresses[0] != u.options.Advertise
}

// sendObjections writes an objection to each question about the history that this leader holds.
func (u *Uploader) sendObjections(ctx context.Context, all records) error {
	t := &u.ownership
	for _, r := range all {
		if !u.leader().mustObject(all, t.holds, r) {
			continue
		}
		// Confirm after the listing. Otherwise a deposed leader would object to its successor.
		//mutant:later 2 archive-objection-before-confirmation
		if !u.confirm(ctx, t.term) {
			return errNoQuorum
		}
		r.kind = kindObjection
		if err := u.write(ctx, r, header{}); err != nil {
			return err
		}
		u.archive.impatient().signal(ctx) // only an asker that has stopped waiting needs it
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
			q = question{at: u.timeline.Now(), last: h.lastIndex()}
			t.asked[h.id] = q
		}
		// Without a signal, the holder sees the question at its next periodic listing.
		isListed := readAt.Sub(q.at).Abs()/(u.checkRounds()+followRounds) >= u.options.LogInterval
		if !q.isSignaled && !isListed {
			if err := u.archive.signal(ctx); err != nil {
				return err
			}
			t.asked[h.id], asked = question{u.timeline.Now(), q.last, true}, false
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
	mustAsk := u.leader().decideAccess(c.records, id) == accessAfterAsking || u.isMoving(holder)
	if h != nil && t.holds != id && mustAsk {
		if err := u.askHolders(ctx, readAt, h); err != nil {
			return conflict{}, err
		}
	}
	others, claims := c.others(id), false
	if c.isClaimed(id) { // this cluster is running, so no history that has appeared since can have replaced it
		claims = slices.ContainsFunc(others, func(s claimEntry) bool { return !slices.Contains(c.claim.Others, s) })
	} else {
		var err error
		claims, err = u.mayTakeOver(ctx, c, readAt, m, others)
		if err != nil {
			return conflict{}, err
		}
	}
	// A new claim would drop what an unreadable one says about the histories before it.
	isEarlier := func(s claimEntry) bool { return !slices.Contains(c.claimed, s.History) }
	if claims && (c.claimErr == nil || !slices.ContainsFunc(others, isEarlier)) {
		claim := header{Incarnations: u.source.Incarnations(), Encrypted: u.archive.Encrypt != nil, Others: others}
		claim.Addresses, claim.Ends = u.addresses, c.endsForClaim(ctx)
		r := record{kind: kindClaim, history: id, number: c.records.nextGeneration()}
		if err := u.write(ctx, r, claim); err != nil {
			return conflict{}, err
		}
		u.archive.impatient().signal(ctx) // without it, other leaders notice the claim later
		c.claimed, c.claim, c.claimErr = []string{id}, claim, nil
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
		t, err := u.takeoverOf(ctx, c, h, m)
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
		return c.claimErr == nil && (c.claim.History != h.id || c.claim.isTwinOf(m)), nil
	}
	end, err := c.loadHead(ctx, h)
	if isUnreadableObject(err) {
		return false, nil
	}
	return h.newest().isTwinOf(m) && h.isFrom(m.writtenBy(), end), err
}

// takeoverOf compares h with the history of m. It stops making requests once they cannot change the decision.
func (u *Uploader) takeoverOf(ctx context.Context, c *catalog, h *history, m header) (t takeover, err error) {
	t.objected = c.records.hasObjection(h.id, uint64(u.ownership.term), u.id)
	if t.objected {
		return t, nil
	}
	isStarting := u.ownership.holds != m.History && m.Last.Index == 0
	q, asked := u.ownership.asked[h.id]
	if h.isUnreadable() { // it counts as reverted, and only its claim says where it was written
		t.succeeds = isStarting && slices.Contains(m.Replaces, h.id)
		t.copied, t.here = true, u.hasClaimed(c, h) && sharesAny(c.claim.Addresses, u.addresses)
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
	o := u.options.Origin
	source := c.find(hexID(o.History))
	t.copied = h.isFrom(m.writtenBy(), end)
	t.continues = t.copied && isEndKnown && u.continues(c.records, candidate{history: h, head: end.Last})
	t.grew = asked && h.lastIndex() > q.last
	t.recovered = o.Kind == datadir.Recovered
	if t.loss = lineage.LossPossible; isEndKnown {
		t.loss = decideLoss(o, u.options.Former, h.id, h.newest().Cluster, end.Last)
	}
	t.here = h.hadAnyOf(u.addresses)
	t.sourceHere = source != nil && source.hadAnyOf(u.addresses)
	return t, nil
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
	//mutant:later 3 archive-holder-deleted-before-its-successor
	if err := u.write(ctx, r, header{}); err != nil {
		return err
	}
	u.ownership.holds = id
	if displaced {
		u.archive.impatient().signal(ctx) // as for a claim
	}
	for _, old := range slices.Backward(all) {
		if !u.leader().supersedes(old, id) {
			continue
		}
		must.Be(old.kind != kindClaim && old.kind != kindReached, "no restore reads deleted record %s", old.name)
		must.Be(old.history == id || old.writer == u.id, "deleted record %s is not another cluster's", old.name)
		if !u.deleteRecord(ctx, old) {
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
	r := record{kind: kindReached, history: id, number: uint64(end.Index)}
	//mutant:later archive-end-deleted-before-its-successor
	if err := u.write(ctx, r, header{Last: end}); err != nil {
		return err
	}
	for _, old := range slices.Backward(all) {
		if old.kind != kindReached || old.history != id {
			continue
		}
		must.Be(old.number < r.number, "deleted record %s precedes index %d", old.name, r.number)
		if !u.deleteRecord(ctx, old) {
			break
		}
	}
	return nil
}

// deleteRecord reports whether to continue. A record that stays is harmless, but each attempt may delay the log.
func (u *Uploader) deleteRecord(ctx context.Context, r record) bool {
	if r.name != u.undeleted && u.archive.impatient().delete(ctx, r.name) != nil {
		u.undeleted = r.name
		return false
	}
	return true
}
