package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// A leader audits its history: it plans a restore of the newest point, and reads the objects that the restore would
// read. It downloads each object when it first sees it, whenever its listed version changes, and periodically in a
// round-robin scrub.

// scrubObjectsMax bounds the objects that one audit scrubs. It also scrubs at most PartBytes.
const scrubObjectsMax = 256

// auditAhead is how many objects an audit downloads ahead.
const auditAhead = 3

// auditor is the state between audits. StepFull owns it.
type auditor struct {
	verified   map[string]string // the version of each object
	scrubbed   string            // the last name that was scrubbed
	pruning    string            // the backupID before which a prune failed to delete
	planFailed bool              // the last plan failed, perhaps because of a stale listing
	decrypts   bool              // Decrypt is the inverse of Encrypt
}

// auditResult is guarded by Uploader.mu.
type auditResult struct {
	term    raft.Term
	at      time.Time
	retry   bool  // audit again soon
	corrupt error // the error that a restore would fail with
	choice  error // set if a restore would fail to choose this history
	rekey   bool  // some objects are not encrypted with the current keys

	rehearsedAt time.Time
	repairedAt  time.Time
	repairPause time.Duration // keeps corruption that a full backup cannot fix from causing a backup loop
}

// errOtherKey counts as corruption: a common reason for changing the key is that the old one was lost.
var errOtherKey = errors.New("it was encrypted for other keys")

// errYielded interrupts an audit in favor of a full backup. The next audit resumes where it stopped.
var errYielded = errors.New("a full backup is due")

// isAuditDue reports whether StepFull would audit. The caller holds mu.
func (u *Uploader) isAuditDue(term raft.Term) bool {
	rehearsalDue := u.audited.choice != nil && u.since(u.audited.rehearsedAt)/followRounds >= u.options.LogInterval
	isArchiving := u.hasAcquired(term) && u.isRestorable() && u.logErr == nil
	return isArchiving && (u.isAuditStale() || rehearsalDue)
}

// isAuditStale reports whether the whole audit must be repeated. The caller holds mu.
func (u *Uploader) isAuditStale() bool {
	rounds := u.relocateRounds()
	if u.audited.retry {
		rounds = followRounds
	}
	return u.audited.term != u.term || u.since(u.audited.at)/rounds >= u.options.LogInterval
}

// startRehearsal reports whether only a failed rehearsal is to be repeated, and if so records the time.
func (u *Uploader) startRehearsal() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.audited.choice == nil || u.isAuditStale() {
		return false
	}
	u.audited.rehearsedAt = u.timeline.Now()
	return true
}

// audit verifies and prunes the archive. Pruning here lets a new leader report a prune failure as early as its
// predecessor did.
func (u *Uploader) audit(ctx context.Context) {
	cursor, _ := u.snapshot()
	c, err := u.archive.read(ctx, "")
	h := c.find(cursor.full.History)
	// A failed rehearsal may last for months, and each audit downloads up to PartBytes.
	onlyRehearse := u.startRehearsal()
	isListed := err == nil && h != nil
	if onlyRehearse && isListed && u.rehearse(ctx, &c, h) != nil {
		return
	}
	var found auditResult
	switch {
	case err != nil:
	case h == nil || len(h.fulls) == 0 || h.newest().Last.Index < cursor.full.Last.Index:
		u.auditor.planFailed = true // the listing is stale, or locate is about to find that the manifest is gone
	default:
		found, err = u.inspect(ctx, &c, h)
		if err == nil {
			//mutant:skip archive-restore-not-rehearsed
			found.choice = u.rehearse(ctx, &c, h)
		}
	}
	if errors.Is(err, errYielded) {
		return
	}
	isIntact := err == nil && found.corrupt == nil && !u.auditor.planFailed
	if h != nil && isIntact { // otherwise only older backups may be left
		u.report(ctx, "prune the archive", &u.pruneErr, u.prune(ctx, h))
	}
	u.report(ctx, "audit the archive", &u.auditErr, err)
	u.update(func() {
		if u.full.History == cursor.full.History {
			u.finishAudit(cursor.term, found, err)
		}
	})
}

// finishAudit stores a result. The caller holds mu.
func (u *Uploader) finishAudit(term raft.Term, found auditResult, err error) {
	a := &u.audited
	a.term, a.at, a.retry = term, u.timeline.Now(), err != nil || u.pruneErr != nil || u.auditor.planFailed
	if err != nil {
		return
	}
	if found.corrupt != nil && a.corrupt == nil {
		u.status.Failures++
		u.options.Logger.Warn("a restore would fail; taking a full backup", "error", found.corrupt)
	}
	a.choice, a.rehearsedAt = found.choice, a.at
	a.corrupt, a.rekey = found.corrupt, found.rekey
	if a.corrupt == nil && !a.rekey && !a.retry {
		a.repairPause = 0
	}
}

// rehearse makes the choice with which a restore of this cluster starts. inspect covers the rest of the restore.
func (u *Uploader) rehearse(ctx context.Context, c *catalog, own *history) error {
	if !c.isServers() {
		return nil
	}
	r := Restorer{History: c.History, Addresses: u.source.Addresses(), Automatic: true}
	chosen, err := c.choice(ctx, r)
	undecided := errors.Is(err, ErrAmbiguous) || errors.Is(err, ErrNotArchived)
	switch {
	case err != nil && !undecided:
		return fmt.Errorf("a restore would fail: %w", err)
	case chosen.History == own.id:
		return nil
	case r.History != "":
		return fmt.Errorf("with --backup-history %s, the automatic restore would not take this cluster's history %s: "+
			"%w", r.History, own.id, errUnsetHistory)
	}
	if current, _ := c.pick(ctx, ""); current != own {
		return nil // locate reports the conflict, and notices a promotion sooner
	}
	return err
}

// inspect checks that the history is restorable. It returns an error only if the check itself failed.
func (u *Uploader) inspect(ctx context.Context, c *catalog, h *history) (found auditResult, _ error) {
	p, err := c.plan(ctx, Target{History: h.id})
	if errors.Is(err, ErrNotArchived) && !u.auditor.planFailed { // a listing can miss a segment that is being uploaded
		u.auditor.planFailed = true
		return found, nil
	}
	u.auditor.planFailed = errors.Is(err, ErrNotArchived)
	if err == nil {
		//mutant:skip archive-audit-reads-nothing
		found.rekey, err = u.readPlan(ctx, p)
	}
	if errors.Is(err, ErrNotArchived) || errors.Is(err, ErrCorrupt) || errors.Is(err, errOtherKey) {
		found.corrupt, err = fmt.Errorf("a restore would fail until a new full backup is complete: %w", err), nil
	}
	return found, err
}

// readPlan verifies the objects of a plan. Like a replay, it skips a corrupt segment that others overlap.
func (u *Uploader) readPlan(ctx context.Context, p plan) (rekey bool, _ error) {
	full := &p.fulls[p.base]
	versions, err := u.archive.versions(ctx, dataDir(p.id), backupID(full.Last.Point))
	if err != nil {
		return false, err
	}
	log, err := u.archive.versions(ctx, logDir(p.id), hexID(uint64(full.Last.Index+1)))
	if err != nil {
		return false, err
	}
	maps.Copy(versions, log)
	for {
		linked, _ := chain(p.segments, full.Last.Index)
		names := full.partNames()
		for _, s := range linked {
			names = append(names, s.name)
		}
		rekey, failed, err := u.readObjects(ctx, names, versions)
		i := slices.IndexFunc(linked, func(s segmentName) bool { return s.name == failed })
		if i < 0 || !errors.Is(err, ErrCorrupt) {
			return rekey, err
		}
		p.drop(linked[i])
		if _, end := chain(p.segments, full.Last.Index); end < p.last {
			return rekey, err
		}
	}
}

// readObjects verifies the objects, whose names ascend, and returns the first that fails.
func (u *Uploader) readObjects(
	ctx context.Context, names []string, versions map[string]string,
) (rekey bool, failed string, _ error) {
	a := &u.auditor
	maps.DeleteFunc(a.verified, func(name, version string) bool {
		listed, ok := versions[name]
		return !ok || listed != version
	})
	due := slices.DeleteFunc(slices.Clone(names), func(name string) bool { _, ok := a.verified[name]; return ok })
	unverified, budget := len(due), u.options.PartBytes
	for _, name := range names {
		if _, ok := a.verified[name]; ok && name > a.scrubbed && len(due) < unverified+scrubObjectsMax {
			due = append(due, name)
		}
	}
	if len(due) < unverified+scrubObjectsMax {
		a.scrubbed = "" // the scrub wraps around, unless the budget runs out first
	}
	for name, got := range prefetch(ctx, u.archive.Prefetch, auditAhead, due, u.archive.get) {
		_, isScrub := a.verified[name]
		delete(a.verified, name)
		o, err := got.value, got.err
		if err == nil {
			err = u.checkKey(o)
		}
		if err != nil {
			return false, name, err
		}
		if u.archive.Encrypt != nil && (!o.Encrypted || o.Key != u.archive.KeyID) {
			return true, "", nil // the full backup that follows makes the rest irrelevant
		}
		a.verified[name] = versions[name]
		if isScrub {
			budget -= len(o.payload)
			if budget <= 0 || len(due) == unverified+scrubObjectsMax {
				a.scrubbed = name
			}
		}
		if reason, _ := u.due(); reason != "" {
			return false, "", errYielded
		} else if budget <= 0 {
			break
		}
	}
	return false, "", nil
}

// checkKey returns errOtherKey if the configured keys may not decrypt an object.
func (u *Uploader) checkKey(o object) error {
	other := o.Key != "" && u.archive.KeyID != "" && o.Key != u.archive.KeyID
	if u.auditor.decrypts {
		_, err := u.archive.decrypt(o)
		other = err != nil
	}
	if other {
		return fmt.Errorf("object %s: %w", o.name, errOtherKey)
	}
	return nil
}

// DecryptsOwn reports whether the archive has keys, and can decrypt what it encrypts.
func (a *Archive) DecryptsOwn() bool {
	if a.Encrypt == nil || a.Decrypt == nil {
		return false
	}
	probe := []byte("balsa")
	data, err := a.encode(header{}, probe)
	if err != nil {
		return false
	}
	o, _ := decodeObject("", data) // it was just encoded
	plain, err := a.plain(o)
	return err == nil && bytes.Equal(plain, probe)
}
