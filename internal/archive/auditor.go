package archive

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// A leader audits its history: it plans a restore of the newest point, and reads the objects that the restore would
// read.

// auditor verifies and prunes the history. StepFull drives it. An audit is of one of two kinds:
//
//   - A whole audit reads the catalog, plans a restore of the newest state, and verifies each object of the plan. It
//     then rehearses, which is to check that a restore would choose this history, and prunes. If all is well, it sets
//     the baseline.
//   - A recheck, while there is a baseline, only looks for changes in the verified objects. Any doubt makes it a whole
//     audit.
//
// The auditor repairs nothing. If a segment has been deleted, it sets result.corrupt, for which fullTaker takes a full
// backup, and the next audit finds a restore that needs no earlier object.
//
// Invariant: it prunes only after a whole audit has found the newest state restorable. Otherwise the backups that it
// deletes could be the only usable ones.
type auditor struct {
	*shared
	shipper   *shipper    // only read, except that the auditor empties its uploads
	isFullDue func() bool // see errYielded

	verified   map[string]verification // the parts and segments of the last plan, and later uploads
	baseline   *baseline               // nil unless the last whole audit has found no fault
	count      int                     // of audits
	renewedAt  time.Time               // see renewClaim
	pruning    string                  // the backupID before which a prune failed to delete
	planFailed bool                    // the last plan failed, perhaps because of a stale listing
	decrypts   bool                    // Decrypt is the inverse of Encrypt

	// hasDoubts means that an audit has found something else in the store than the cursor says. StepLog then locates
	// the history again.
	hasDoubts atomic.Bool

	// Guarded by mu.
	result        auditResult
	scheduled     Schedule // at the start of the last audit
	err, pruneErr error
}

// auditResult is what the audits of one term have found.
type auditResult struct {
	term    raft.Term
	at      time.Time
	retry   bool  // audit again soon
	corrupt error // the error that a restore would fail with
	choice  error // set if a restore would fail to choose this history
	rekey   bool  // some objects are not encrypted with the current keys

	isOutdated bool // locate has run since the start of the last whole audit

	pruneFailures int // consecutive, since the last election or full backup
	rehearsedAt   time.Time
	repairedAt    time.Time
	repairPause   time.Duration // keeps corruption that a full backup cannot fix from causing a backup loop
}

// errYielded interrupts an audit in favor of a full backup. The next audit resumes where it stopped.
var errYielded = errors.New("a full backup is due")

// isDue reports whether the leader of term must audit. The caller holds mu.
func (a *auditor) isDue(term raft.Term) bool {
	isRehearsalDue := a.result.choice != nil && a.hasPassed(a.result.rehearsedAt, followRounds)
	return a.shipper.isArchiving(term) && (a.isStale() || isRehearsalDue)
}

// hasAudited reports whether the result is from a term. The caller holds mu.
func (a *auditor) hasAudited(term raft.Term) bool { return a.result.term == term }

// mayRepair reports whether the pause after the last repair has ended. The caller holds mu.
func (a *auditor) mayRepair() bool { return a.since(a.result.repairedAt) >= a.result.repairPause }

// noteLocated makes the next audit a whole one. The caller holds mu.
func (a *auditor) noteLocated(isOtherHistory bool) {
	a.result.isOutdated = true
	if isOtherHistory {
		a.result.term = 0 // or the audit of one history would count for another
	}
}

// noteFull takes a new full backup for the repair of what was found, and makes an audit due. The caller holds mu.
func (a *auditor) noteFull() {
	r := &a.result
	if r.corrupt != nil || r.rekey {
		r.repairedAt = a.timeline.Now()
		r.repairPause = min(max(2*r.repairPause, rivalRounds*a.options.LogInterval), a.schedule().FullInterval)
	}
	r.term = 0
	r.corrupt, r.rekey = nil, false
}

// stepDown drops the state of a leader. The caller holds mu.
func (a *auditor) stepDown() {
	a.result = auditResult{}
	a.err, a.pruneErr = nil, nil
}

// isStale reports whether more than the rehearsal must be repeated. The caller holds mu.
func (a *auditor) isStale() bool {
	rounds := a.checkRounds()
	if a.result.retry {
		rounds = followRounds
	}
	now := a.schedule()
	keepsLess := now.Retention < a.scheduled.Retention || a.scheduled.IsAssumed && !now.IsAssumed
	return !a.hasAudited(a.shipper.cursor.term) || a.hasPassed(a.result.at, rounds) || keepsLess
}

// startRehearsal reports whether only a failed rehearsal is to be repeated, and if so records the time.
func (a *auditor) startRehearsal() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.result.choice == nil || a.isStale() {
		return false
	}
	a.result.rehearsedAt = a.timeline.Now()
	return true
}

func (a *auditor) audit(ctx context.Context) {
	cursor := a.shipper.current()
	a.count++
	schedule := a.schedule()
	defer a.locked(func() { a.scheduled = schedule }) // until then, startRehearsal must see the change
	a.shipper.uploads.moveTo(a.verified)
	if a.mayRecheck(cursor) && a.isUnchanged(ctx, cursor) {
		a.locked(func() { a.result.at = a.timeline.Now() })
		return
	}
	a.baseline = nil
	a.locked(func() { a.result.isOutdated = false })
	a.auditWhole(ctx, cursor)
}

// auditWhole verifies and prunes the archive. Pruning here lets a new leader report a prune failure as early as its
// predecessor did.
func (a *auditor) auditWhole(ctx context.Context, cursor cursor) {
	c, err := a.archive.read(ctx, "")
	h := c.find(cursor.full.History)
	if err == nil && h != nil {
		err = c.loadNewest(ctx, h)
	}
	// A failed rehearsal may last for months, and each audit downloads up to PartBytes.
	onlyRehearse := a.startRehearsal()
	isListed := err == nil && h != nil
	if onlyRehearse && isListed && a.rehearse(ctx, &c, h) != nil {
		return
	}
	var found auditResult
	switch {
	case err != nil:
	case h != nil && h.hasUnreadableNewest():
		found.corrupt = needsFull(h.unreadable)
	case h == nil || len(h.fulls) == 0 || h.newest().Last.Index < cursor.full.Last.Index:
		a.planFailed = true // the listing is stale, or locate is about to find that the manifest is gone
	default:
		found, err = a.inspect(ctx, &c, h)
		if err == nil && !isUnreadableObject(found.corrupt) {
			//mutant:skip archive-restore-not-rehearsed
			found.choice = a.rehearse(ctx, &c, h)
		}
	}
	if errors.Is(err, errYielded) {
		return
	}
	// An intact history gets a baseline, and is pruned. For any other, StepLog locates the history again.
	isIntact := err == nil && found.corrupt == nil && !a.planFailed
	if isIntact {
		err = a.setBaseline(ctx, &c, cursor, found)
	} else if err == nil {
		a.hasDoubts.Store(true)
	}
	if h != nil && isIntact { // otherwise only older backups may be left
		a.report(ctx, "prune the archive", &a.pruneErr, a.prune(ctx, h))
	}
	a.report(ctx, "audit the archive", &a.err, err)
	a.locked(func() {
		if a.shipper.cursor.full.History == cursor.full.History {
			a.finishAudit(cursor.term, found, err)
		}
	})
}

// setBaseline allows rechecks if an intact history has all that the cursor says, and is the current one. If it differs,
// the leader locates it again.
func (a *auditor) setBaseline(ctx context.Context, c *catalog, at cursor, found auditResult) error {
	h := c.find(at.full.History)
	_, end := chain(h.segments, h.newest().Last.Index)
	contenders, err := c.contenders(ctx)
	switch {
	case h.newest().name != at.manifest || end < at.shipped.Index || !c.isClaimed(h.id) || len(contenders) > 1:
		a.hasDoubts.Store(true)
	case found.choice != nil || found.rekey:
	case err != nil:
		return err
	default:
		a.baseline = &baseline{
			at: a.timeline.Now(), history: h, claim: a.renewClaim(ctx, c), listedAt: map[string]int{},
		}
	}
	return nil
}

// renewClaim returns the name of the claim if it is intact. It also uploads it again once per FullInterval. Otherwise
// it would be the first object that a lifecycle rule moves to cold storage.
func (a *auditor) renewClaim(ctx context.Context, c *catalog) string {
	claim, err := a.archive.impatient().Store.Get(ctx, c.Prefix+c.claimName)
	if err != nil || !strings.HasSuffix(c.claimName, checksum(claim.Data)) {
		return ""
	}
	if len(c.all) > 1 && a.since(a.renewedAt) >= a.schedule().FullInterval {
		a.renewedAt = a.timeline.Now()
		a.archive.put(ctx, c.claimName, claim.Data) // a bucket may forbid that
	}
	return c.claimName
}

// pruneRetriesMax bounds the quick retries. A bucket may always forbid deletions, and each audit lists the log.
const pruneRetriesMax = 15

// finishAudit stores a result. The caller holds mu.
func (a *auditor) finishAudit(term raft.Term, found auditResult, err error) {
	r := &a.result
	r.pruneFailures++
	if a.pruneErr == nil || r.term != term {
		r.pruneFailures = 0
	}
	retriesPrune := a.pruneErr != nil && r.pruneFailures < pruneRetriesMax
	r.term, r.at = term, a.timeline.Now()
	r.retry = err != nil || retriesPrune || a.planFailed
	if err != nil {
		return
	}
	if found.corrupt != nil && r.corrupt == nil {
		a.counts.failures++
		a.options.Logger.Warn("a restore would fail; taking a full backup", "error", found.corrupt)
	}
	r.choice, r.rehearsedAt = found.choice, r.at
	r.corrupt, r.rekey = found.corrupt, found.rekey
	if r.corrupt == nil && !r.rekey && !r.retry {
		r.repairPause = 0
	}
}
