package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

const (
	// replayParts bounds the log that a restore replays: a full backup is due after replayParts*PartBytes of log, or
	// twice the size of the state if that is more.
	replayParts = 64
	// backoffRoundsMax is the longest pause after a failed full backup, in LogIntervals.
	backoffRoundsMax = 32
)

// The reasons for a full backup that readers interpret.
const reasonFirst, reasonGap, reasonRepair = "first", "gap", "repair"

// restartsLog reports whether the log before a full backup may have a gap.
func (h *header) restartsLog() bool {
	return h.Reason == reasonFirst || h.Reason == reasonGap || h.Reason == reasonRepair
}

// StepFull audits and prunes the archive, takes a full backup, and writes a trial object, if these are due.
func (u *Uploader) StepFull(ctx context.Context) {
	u.backUp(ctx)
	if u.isTrialDue() {
		u.runTrial(ctx)
	}
}

func (u *Uploader) backUp(ctx context.Context) {
	reason, audit := u.due()
	if reason == "" && audit {
		u.audit(ctx)
		reason, _ = u.due()
	}
	if reason == "" {
		return
	}
	var previous header
	var requested uint64
	u.update(func() { previous, requested, u.backingUp = u.full, u.requested, true })
	err := u.takeFull(ctx, previous, reason)
	u.report(ctx, "take a full backup", &u.fullErr, err)
	//mutant:replace requested u.requested archive-request-served-by-an-earlier-backup
	u.update(func() { u.finishFull(requested, err) })
	if _, audit := u.due(); audit {
		u.audit(ctx)
	}
}

// finishFull sets the backoff before the next attempt. The caller holds mu.
func (u *Uploader) finishFull(requested uint64, err error) {
	u.backingUp, u.served = false, requested
	if err != nil {
		u.failedAt = u.timeline.Now()
		u.backoff = min(max(2*u.backoff, u.options.LogInterval), backoffRoundsMax*u.options.LogInterval)
		return
	}
	a := &u.audited
	if a.corrupt != nil || a.rekey {
		a.repairedAt = u.timeline.Now()
		a.repairPause = min(max(2*a.repairPause, rivalRounds*u.options.LogInterval), u.options.FullInterval)
	}
	u.backoff, a.term, a.corrupt, a.rekey = 0, 0, nil, false
}

// due returns the reason why a full backup is due, or "", and whether an audit is due.
func (u *Uploader) due() (reason string, audit bool) {
	term, here := u.source.Leads(), u.source.Addresses()
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.fullReason(term, here), u.isAuditDue(term)
}

// hasAcquired reports whether this member has acquired its history as the leader of term. The caller holds mu.
func (u *Uploader) hasAcquired(term raft.Term) bool { return term != 0 && term == u.term }

func (u *Uploader) fullReason(term raft.Term, addresses []string) string {
	mayRepair := u.since(u.audited.repairedAt) >= u.audited.repairPause
	isBackingOff := u.since(u.failedAt) < u.backoff && u.requested == u.served
	switch {
	case !u.hasAcquired(term) || isBackingOff:
	case u.full.Last.Index == 0:
		return reasonFirst
	case !u.isRestorable():
		return reasonGap
	case u.logErr != nil:
	case u.audited.corrupt != nil && (mayRepair || u.requested > u.served):
		return reasonRepair
	case u.requested > u.served:
		return "request"
	case u.audited.rekey && mayRepair:
		return "keys"
	// Only full backups record addresses. Without any in common, a restart would take this cluster for a clone.
	case !u.full.hasMajorityOf(addresses) && u.shipped.Index > u.full.Last.Index:
		return "members"
	case u.since(u.full.Last.Time) >= u.options.FullInterval:
		return "schedule"
	case u.logBytes >= max(replayParts*int64(u.options.PartBytes), 2*u.full.Bytes):
		return "log size"
	default:
		u.fullErr = nil // another leader has taken the backup that failed here
	}
	return ""
}

// takeFull streams the state to the store, so it needs no disk space. The manifest is written last, and commits the
// backup.
func (u *Uploader) takeFull(ctx context.Context, previous header, reason string) error {
	if previous.History == "" { // the cursor was reset since the backup became due
		return errors.New("leadership has changed")
	}
	before, _ := u.snapshot()
	pinned, err := u.source.Pin(ctx)
	if err != nil {
		return fmt.Errorf("snapshot the state machine: %w", err)
	}
	last := u.pinnedPosition(before, pinned.Point)
	w := partWriter{ctx: ctx, uploader: u, manifest: object{header: header{
		History: previous.History, Started: previous.Started, Replaces: previous.Replaces, Reason: reason,
		Cluster: u.options.Cluster, Member: u.options.Member, Incarnations: u.source.Incarnations(),
		Last: last, Configuration: pinned.Configuration,
		Encrypted: u.archive.Encrypt != nil, Recorded: true, Named: previous.Named,
	}}}
	m := &w.manifest
	err = pinned.Write(&w)
	if err == nil {
		w.flush()
	}
	err = cmp.Or(w.err, err)
	if err != nil { // the state machine may ignore the writer's error
		u.discardParts(ctx, m, previous)
		return err
	}
	if c, _ := u.snapshot(); c.isRestorable() {
		m.Archived = c.shipped.Index
	}
	data, err := m.appendTo(nil)
	if err == nil {
		m.name = fullDir + m.History + "-" + backupID(pinned.Point) + "-" + checksum(data)
		err = u.put(ctx, u.longRetry, m.name, data)
	}
	if err != nil {
		return err
	}
	//mutant:earlier 2 archive-backup-complete-before-its-manifest
	u.update(func() { u.completed(m) })
	u.options.Logger.Info("took a full backup", "history", m.History, "index", uint64(pinned.Index), "bytes", m.Bytes,
		"reason", reason, "took", u.since(pinned.Time).Round(time.Millisecond).String())
	return nil
}

// discardParts deletes the parts of a failed backup, or retries would fill the store. prune deletes what is left.
func (u *Uploader) discardParts(ctx context.Context, failed *object, previous header) {
	if backupID(failed.Last.Point) == backupID(previous.Last.Point) { // with a stopped clock, they share their parts
		return
	}
	assertUnneeded(failed.partNames(), previous.History, []object{{header: previous}})
	u.archive.delete(ctx, failed.partNames()...)
}

// pinnedPosition returns the last position of a full backup.
func (u *Uploader) pinnedPosition(c cursor, pinned Point) position {
	p, _ := u.localPosition(pinned.Index)
	if c.term != 0 && c.shipped.Index == pinned.Index { // the log of an idle group may be compacted to its end
		p.Hash, p.Command = cmp.Or(p.Hash, c.shipped.Hash), cmp.Or(p.Command, c.shipped.Command)
	}
	p.Point, p.Write = pinned, u.lastWriteAt(c, pinned)
	u.addEvidence(&p)
	return p
}

// lastWriteAt returns the last write of a full backup, or nil if one read of the log after the cursor does not show it.
func (u *Uploader) lastWriteAt(c cursor, p Point) *lastWrite {
	switch {
	case u.options.IsWrite == nil, !c.isRestorable(), c.shipped.Index > p.Index:
		return nil
	case c.shipped.Index == p.Index:
		return c.shipped.Write
	}
	entries, err := u.source.Entries(c.shipped.Index+1, p.Index, uint64(u.options.PartBytes/2))
	if err != nil || entries[len(entries)-1].Index != p.Index {
		return nil
	}
	return u.lastWriteAfter(c.shipped, entries, p.Revision)
}

// completed moves the cursor to a new manifest. The caller holds mu.
func (u *Uploader) completed(m *object) {
	if u.full.History != m.History || u.full.Last.Index > m.Last.Index {
		return
	}
	if u.full.Last.Index == 0 {
		u.shipped = m.Last
	}
	u.full, u.manifest, u.logBytes = m.header, m.name, 0
}

// partWriter uploads a stream in parts, and lists them in a manifest.
type partWriter struct {
	ctx      context.Context
	uploader *Uploader
	manifest object
	buffer   []byte
	err      error
}

func (w *partWriter) Write(b []byte) (written int, err error) {
	size := w.uploader.options.PartBytes
	for w.err = cmp.Or(w.err, w.ctx.Err()); written < len(b) && w.err == nil; {
		n := min(len(b)-written, size-len(w.buffer))
		w.buffer = append(w.buffer, b[written:written+n]...)
		written += n
		if len(w.buffer) == size {
			w.flush()
		}
	}
	return written, w.err
}

func (w *partWriter) flush() {
	if w.err != nil || len(w.buffer) == 0 {
		return
	}
	var data []byte
	m := &w.manifest
	// The member's ID makes each uploader's parts unique. Otherwise one that fails would delete a part that both use.
	data, w.err = w.uploader.archive.encode(header{Member: m.Member}, w.buffer)
	if w.err != nil {
		return
	}
	sum := checksum(data)
	w.err = w.uploader.put(w.ctx, w.uploader.longRetry, m.partName(len(m.Parts), sum), data)
	m.Parts, m.Bytes, w.buffer = append(m.Parts, sum), m.Bytes+int64(len(w.buffer)), w.buffer[:0]
}
