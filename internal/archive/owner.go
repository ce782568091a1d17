package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/raft"
)

// Nothing in a data directory distinguishes a clone from its original, or a drill from the restore of a lost cluster.
// The only difference is whether the original is still running. So a new leader writes a question record, and the
// history's holder, if it is running, responds with an objection record. Process P2 has started with
// a copy of the disks of P1, which has written history A in term 7. It is elected in term 8:
//
//	P2                                   P1, if it still runs
//	writes asking-A-8-P2, and a signal
//	                                     sees the signal, lists the records, and confirms that it leads
//	                                     writes objection-A-8-P2
//	waits for objectionTimeout
//	lists the records
//
// Without an objection, P2 writes writing-A-8-P2 and continues A: that was a restart. With one, it is a clone. It
// starts a history B, writes rival-B-8-P2, and reports a conflict, while A stays the current history. A leader need not
// ask after a clean stop, which leaves a released record, or if it has been in the cluster since the holder's term.
//
// The wait is a timeout, so a holder that cannot reach the store is taken for stopped.

// rivalRounds is the number of LogIntervals within which a rival renews its record. It counts as running for three
// times as long.
const rivalRounds = 15

// owner runs the ownership protocol: it asks, objects, claims and holds. Only it writes ownership records. StepLog
// drives it.
type owner struct {
	*shared
	shipper *shipper // only read

	ownership
	firstTerm, lastTerm raft.Term // the first and last term in which this process saw a leader
	addresses           []string  // read once per locate: an address change between two reads would go unnoticed
	verified            position  // the last archived entry that it has found in its own log: see evidence
	recordedAt          int64     // the time of its last ownership record
	hasFailedRecord     bool      // its last upload of a record has failed: see write
	undeleted           string    // the last record that it has failed to delete, and does not try again

	conflict conflict // guarded by mu
}

// ownership is the state of an owner that lasts for one term of its leadership. It is zero on a follower.
type ownership struct {
	term     raft.Term
	asked    map[string]question // by history
	holds    string              // the history for which it has written a record
	seen     records             // the last listing
	listings int                 // how many more polls list the records in any case
	listedAt time.Time           // of the last periodic listing
	reached  string              // the history whose end it has recorded since then
}

// question is a question that this leader has written.
type question struct {
	at         time.Time  // when the wait for an objection started
	last       raft.Index // the history's last index when it was asked
	isSignaled bool       // the signal after it is stored
}

// errWaiting is not a failure: the history's holder still has time to object.
var errWaiting = errors.New("waiting for an objection")

// observeTerm takes the result of Source.Leads. It reports whether a new term of this member's leadership has started.
func (o *owner) observeTerm(leads raft.Term) (isElected bool) {
	o.lastTerm = max(o.lastTerm, leads, o.source.Term())
	o.firstTerm = cmp.Or(o.firstTerm, o.lastTerm)
	if leads == 0 || leads == o.term {
		return false
	}
	o.ownership = ownership{term: leads, asked: map[string]question{}}
	return true
}

// stepDown drops the state of a leader. The caller holds mu.
func (o *owner) stepDown() {
	o.ownership = ownership{}
	o.conflict = conflict{}
}

func (o *owner) readAddresses() { o.addresses = o.source.Addresses() }

// objectionTimeout is how long a leader waits for an objection. It expires just before a poll.
func (o *owner) objectionTimeout() time.Duration {
	timeout := o.pollInterval() * 7 / 4
	if o.isMisplaced() {
		// A clone of a running sole member keeps the listed address, and would write into its original's history. So it
		// also waits for an original that is busy with a slow upload. Any longer, and a shutdown could not wait for it.
		timeout *= 2
	}
	return timeout
}

// write stores an ownership record of this process. Its timestamps increase monotonically, even if the clock does not.
func (o *owner) write(ctx context.Context, r record, h header) error {
	// Otherwise a store that accepts uploads, but fails their verification, would get another record at each step.
	if o.hasFailedRecord {
		if err, _ := o.tryWrite(ctx, recordDir); err != nil {
			return err
		}
	}
	if r.writer == 0 {
		r.writer = o.id
	}
	o.recordedAt = max(o.recordedAt+1, o.timeline.Now().UnixMicro())
	r.micros = o.recordedAt
	h.Cluster, h.Member = o.options.Cluster, o.options.Member
	err := o.archive.putRecord(ctx, r, h)
	o.hasFailedRecord = err != nil
	return err
}

func (o *owner) leader() leader {
	return leader{id: o.id, term: uint64(o.term), firstTerm: uint64(o.firstTerm)}
}

// isTaken reports whether another cluster holds a history.
func (o *owner) isTaken(all records, history string) bool {
	return o.leader().decideAccess(all, history) == accessDenied
}

// hasMoved reports whether this cluster started at other addresses than the history's. It may be a clone whose original
// is down, so it gets its own history.
func (o *owner) hasMoved(all records, h *backupHistory) bool {
	return o.leader().startedAfter(all.holder(h.id)) && o.holds != h.id && !h.hadAnyOf(o.addresses)
}

// isMoving reports whether a sole member may be about to change its listed address, which it does after its election.
func (o *owner) isMoving(holder record) bool {
	return o.isMisplaced() && o.leader().startedAfter(holder)
}

// isMisplaced reports whether this is a sole member that is listed at another address than its own.
func (o *owner) isMisplaced() bool {
	return len(o.addresses) == 1 && o.options.Advertise != "" && o.addresses[0] != o.options.Advertise
}

// sendObjections writes an objection to each question about the history that this leader holds.
func (o *owner) sendObjections(ctx context.Context, all records) error {
	for _, r := range all {
		if !o.leader().mustObject(all, o.holds, r) {
			continue
		}
		// Confirm after the listing. Otherwise a deposed leader would object to its successor.
		//mutant:later 2 archive-objection-before-confirmation
		if !o.confirm(ctx, o.term) {
			return errNoQuorum
		}
		r.kind = kindObjection
		if err := o.write(ctx, r, header{}); err != nil {
			return err
		}
		o.archive.impatient().signal(ctx) // only an asker that has stopped waiting needs it
	}
	return nil
}

// askHolders writes a question for each history, and returns errWaiting until the holders have had time to object.
// readAt is a time from before the catalog was read.
func (o *owner) askHolders(ctx context.Context, readAt time.Time, histories ...*backupHistory) (waiting error) {
	for _, h := range histories {
		q, asked := o.asked[h.id]
		if !asked {
			r := record{kind: kindQuestion, history: h.id, number: uint64(o.term)}
			if err := o.write(ctx, r, header{}); err != nil {
				return err
			}
			q = question{at: o.timeline.Now(), last: h.lastIndex()}
			o.asked[h.id] = q
		}
		// Without a signal, the holder sees the question at its next periodic listing.
		isListed := readAt.Sub(q.at).Abs()/(o.checkRounds()+followRounds) >= o.options.LogInterval
		if !q.isSignaled && !isListed {
			if err := o.archive.signal(ctx); err != nil {
				return err
			}
			o.asked[h.id], asked = question{o.timeline.Now(), q.last, true}, false
		}
		if !asked || readAt.Sub(q.at).Abs() < o.objectionTimeout() {
			waiting = errWaiting
		}
	}
	return waiting
}

// acquire records this leader as the holder of m's history, and makes that history the current one if it may.
func (o *owner) acquire(ctx context.Context, c *catalog, readAt time.Time, m header) (conflict, error) {
	id := m.History
	h, holder := c.find(id), c.records.holder(id)
	// The last holder of this history may be a clone that still runs.
	mustAsk := o.leader().decideAccess(c.records, id) == accessAfterAsking || o.isMoving(holder)
	if h != nil && o.holds != id && mustAsk {
		if err := o.askHolders(ctx, readAt, h); err != nil {
			return conflict{}, err
		}
	}
	// A claim is due if this history replaces the current one, or is current beside one that its claim does not list.
	others, claims := c.others(id), false
	if c.isClaimed(id) { // this cluster is running, so no history that has appeared since can have replaced it
		claims = slices.ContainsFunc(others, func(s claimEntry) bool { return !slices.Contains(c.claim.Others, s) })
	} else {
		var err error
		claims, err = o.mayTakeOver(ctx, c, readAt, m, others)
		if err != nil {
			return conflict{}, err
		}
	}
	// A new claim would drop what an unreadable one says about the histories before it.
	isEarlier := func(s claimEntry) bool { return !slices.Contains(c.claimed, s.History) }
	if claims && (c.claimErr == nil || !slices.ContainsFunc(others, isEarlier)) {
		claim := header{Incarnations: o.source.Incarnations(), Encrypted: o.archive.Encrypt != nil, Others: others}
		claim.Addresses, claim.Ends = o.addresses, c.endsForClaim(ctx)
		r := record{kind: kindClaim, history: id, number: c.records.nextGeneration()}
		if err := o.write(ctx, r, claim); err != nil {
			return conflict{}, err
		}
		o.archive.impatient().signal(ctx) // without it, other leaders notice the claim later
		c.claimed = []string{id}
		c.claim, c.claimErr = claim, nil
	}
	// A history that is not the current one is written too, as a rival.
	found, err := o.conflictIn(ctx, c, id)
	if err != nil {
		return found, err
	}
	return found, o.hold(ctx, c.records, id, found.displaced)
}

// hold writes this leader's ownership record if the archive does not have it, and deletes the records that it
// supersedes.
func (o *owner) hold(ctx context.Context, all records, id string, displaced bool) error {
	r := record{kind: kindWriting, history: id, number: uint64(o.term)}
	if displaced {
		r.kind = kindRival
	}
	last := all.holder(id)
	due := displaced && o.since(last.time()) >= rivalRounds*o.options.LogInterval/2
	if last.kind == r.kind && last.number == r.number && !due {
		o.holds = id
		return nil
	}
	//mutant:later 3 archive-holder-deleted-before-its-successor
	if err := o.write(ctx, r, header{}); err != nil {
		return err
	}
	o.holds = id
	if displaced {
		o.archive.impatient().signal(ctx) // as for a claim
	}
	for _, old := range slices.Backward(all) {
		if !o.leader().supersedes(old, id) {
			continue
		}
		must.Be(old.kind != kindClaim && old.kind != kindReached, "no restore reads deleted record %s", old.name)
		must.Be(old.history == id || old.writer == o.id, "deleted record %s is not another cluster's", old.name)
		if !o.deleteRecord(ctx, old) {
			break
		}
	}
	return nil
}

// recordEndIfDue calls recordEnd once per periodic listing.
func (o *owner) recordEndIfDue(ctx context.Context) error {
	c := o.shipper.current()
	if !c.isRestorable() || o.reached == c.full.History {
		return nil
	}
	if err := o.recordEnd(ctx, o.seen); err != nil {
		return err
	}
	o.reached = c.full.History
	return nil
}

// recordEnd records how far the history is restorable, if that has changed.
func (o *owner) recordEnd(ctx context.Context, all records) error {
	c := o.shipper.current()
	id, end := c.full.History, c.full.Last
	if c.shipped.Index > end.Index {
		end = c.shipped
	}
	if !c.isRestorable() || uint64(end.Index) <= all.reached(id).number {
		return nil
	}
	r := record{kind: kindReached, history: id, number: uint64(end.Index)}
	//mutant:later archive-end-deleted-before-its-successor
	if err := o.write(ctx, r, header{Last: end}); err != nil {
		return err
	}
	for _, old := range slices.Backward(all) {
		if old.kind != kindReached || old.history != id {
			continue
		}
		must.Be(old.number < r.number, "deleted record %s precedes index %d", old.name, r.number)
		if !o.deleteRecord(ctx, old) {
			break
		}
	}
	return nil
}

// deleteRecord reports whether to continue. A record that stays is harmless, but each attempt may delay the log.
func (o *owner) deleteRecord(ctx context.Context, r record) bool {
	if r.name != o.undeleted && o.archive.impatient().delete(ctx, r.name) != nil {
		o.undeleted = r.name
		return false
	}
	return true
}

// mayBeForeign reports whether a history's holder may belong to another cluster, as a stopping follower sees it.
func (o *owner) mayBeForeign(holder record) bool {
	isFromTheFuture := holder.number > uint64(o.lastTerm)+1
	return holder.writer != o.id && (o.leader().mayBeForeign(holder) || isFromTheFuture)
}

// release records that the holder of a history has stopped cleanly, if that is this process.
func (o *owner) release(ctx context.Context, holder record) error {
	if holder.writer != o.id {
		return nil
	}
	return o.write(ctx, record{kind: kindReleased, history: holder.history, number: holder.number}, header{})
}

// isLeaderAsking reports whether a leader has yet to get the response to its question, as a follower sees it.
func (o *owner) isLeaderAsking(ctx context.Context) bool {
	all, _ := o.archive.listRecords(ctx) // Finish reports an error
	return o.source.Term() != 0 && slices.ContainsFunc(all, func(r record) bool {
		isRecentQuestion := r.kind == kindQuestion && o.since(r.time()) < 2*o.objectionTimeout()
		return isRecentQuestion && !all.hasObjection(r.history, r.number, r.writer)
	})
}
