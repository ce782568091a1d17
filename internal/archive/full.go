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

const reasonRequest = "request"

// restartsLog reports whether the log before a full backup may have a gap.
func (h *header) restartsLog() bool {
	return h.Reason == reasonFirst || h.Reason == reasonGap || h.Reason == reasonRepair
}

// fullTaker decides when a full backup is due, and takes it. StepFull drives it.
type fullTaker struct {
	*shared
	shipper *shipper
	auditor *auditor

	// Guarded by mu.
	isRunning         bool
	failedAt          time.Time     // when the last one failed
	backoff           time.Duration // the pause after failedAt
	requested, served uint64        // counts of on-demand full backups
	err               error
}

// request makes a full backup due, and returns its number. The caller holds mu.
func (f *fullTaker) request() uint64 {
	f.requested++
	return f.requested
}

// stepDown drops the state of a leader. The caller holds mu.
func (f *fullTaker) stepDown() { f.served, f.err = f.requested, nil }

// dueReason returns why the leader of term must take a full backup, or "". The caller holds mu.
func (f *fullTaker) dueReason(term raft.Term, addresses []string) string {
	c, found := &f.shipper.cursor, &f.auditor.result
	isRequested := f.requested > f.served
	isBackingOff := f.since(f.failedAt) < f.backoff && !isRequested
	switch {
	case !f.shipper.hasAcquired(term) || isBackingOff:
	case c.full.Last.Index == 0:
		return reasonFirst
	case !c.isRestorable():
		return reasonGap
	case f.shipper.err != nil:
	case found.corrupt != nil && (f.auditor.mayRepair() || isRequested):
		return reasonRepair
	case isRequested:
		return reasonRequest
	case found.rekey && f.auditor.mayRepair():
		return "keys"
	// Only full backups record addresses. Without any in common, a restart would take this cluster for a clone.
	case !c.full.hasMajorityOf(addresses) && c.shipped.Index > c.full.Last.Index:
		return "members"
	case f.since(c.full.Last.Time) >= f.schedule().FullInterval:
		return "schedule"
	case f.shipper.logBytes >= max(replayParts*int64(f.options.PartBytes), 2*c.full.Bytes):
		return "log size"
	default:
		f.err = nil // another leader has taken the backup that failed here
	}
	return ""
}

// backUp takes a full backup, and stores its outcome.
func (f *fullTaker) backUp(ctx context.Context, reason string) {
	f.mu.Lock()
	previous, requested := f.shipper.cursor.full, f.requested
	f.isRunning = true
	f.mu.Unlock()
	err := f.takeFull(ctx, previous, reason)
	f.report(ctx, "take a full backup", &f.err, err)
	//mutant:replace requested f.requested archive-request-served-by-an-earlier-backup
	f.locked(func() { f.finish(requested, err) })
}

// finish sets the backoff before the next attempt. The caller holds mu.
func (f *fullTaker) finish(requested uint64, err error) {
	f.isRunning, f.served = false, requested
	if err != nil {
		f.failedAt = f.timeline.Now()
		f.backoff = min(max(2*f.backoff, f.options.LogInterval), backoffRoundsMax*f.options.LogInterval)
		return
	}
	f.backoff = 0
	f.auditor.noteFull()
}

// takeFull streams the state to the store, so it needs no disk space. The manifest is written last, and commits the
// backup.
func (f *fullTaker) takeFull(ctx context.Context, previous header, reason string) error {
	if previous.History == "" { // the cursor was reset since the backup became due
		return errors.New("leadership has changed")
	}
	before := f.shipper.current()
	// An idle leader notices an emptied bucket only at its next periodic listing.
	if err := f.checkPresent(ctx, before); err != nil && reason != reasonRequest && reason != reasonRepair {
		f.auditor.hasDoubts.Store(true)
		return err
	}
	pinned, err := f.source.Pin(ctx)
	if err != nil {
		return fmt.Errorf("snapshot the state machine: %w", err)
	}
	last := f.pinnedPosition(before, pinned.Point)
	w := partWriter{ctx: ctx, shipper: f.shipper, manifest: object{header: header{
		History: previous.History, Started: previous.Started, Replaces: previous.Replaces, Reason: reason,
		Cluster: f.options.Cluster, Member: f.options.Member, Incarnations: f.source.Incarnations(),
		Last: last, Configuration: pinned.Configuration,
		Encrypted: f.archive.Encrypt != nil, Recorded: true, Named: previous.Named,
	}}}
	m := &w.manifest
	err = pinned.Write(&w)
	if err == nil {
		w.flush()
	}
	err = cmp.Or(w.err, err)
	if err != nil { // the state machine may ignore the writer's error
		f.discardParts(ctx, m, previous)
		return err
	}
	if c := f.shipper.current(); c.isRestorable() {
		m.Archived = c.shipped.Index
	}
	data, err := m.appendTo(nil)
	if err == nil {
		m.name = fullDir + m.History + "-" + backupID(pinned.Point) + "-" + checksum(data)
		err = f.shipper.put(ctx, f.longRetry, m.name, data)
	}
	if err != nil {
		return err
	}
	//mutant:earlier 2 archive-backup-complete-before-its-manifest
	f.shipper.addFull(m)
	f.markBackup()
	f.options.Logger.Info("took a full backup", "history", m.History, "index", uint64(pinned.Index), "bytes", m.Bytes,
		"reason", reason, "took", f.since(pinned.Time).Round(time.Millisecond).String())
	if marker := f.options.Marker; marker != nil && reason == reasonFirst {
		marker.AskPeers(ctx) // or only this member would know of the backup until the followers' next steps
	}
	return nil
}

// discardParts deletes the parts of a failed backup, or retries would fill the store. prune deletes what is left.
func (f *fullTaker) discardParts(ctx context.Context, failed *object, previous header) {
	if backupID(failed.Last.Point) == backupID(previous.Last.Point) { // with a stopped clock, they share their parts
		return
	}
	assertUnneeded(failed.partNames(), previous.History, []object{{header: previous}})
	f.archive.delete(ctx, failed.partNames()...)
}

// pinnedPosition returns the last position of a full backup.
func (f *fullTaker) pinnedPosition(c cursor, pinned Point) position {
	p, _ := f.localPosition(pinned.Index)
	if c.term != 0 && c.shipped.Index == pinned.Index { // the log of an idle group may be compacted to its end
		p.Hash, p.Command = cmp.Or(p.Hash, c.shipped.Hash), cmp.Or(p.Command, c.shipped.Command)
	}
	p.Point, p.Write = pinned, f.lastWriteAt(c, pinned)
	f.shipper.addEvidence(&p)
	return p
}

// lastWriteAt returns the last write of a full backup, or nil if one read of the log after the cursor does not show it.
func (f *fullTaker) lastWriteAt(c cursor, p Point) *lastWrite {
	switch {
	case f.options.IsWrite == nil, !c.isRestorable(), c.shipped.Index > p.Index:
		return nil
	case c.shipped.Index == p.Index:
		return c.shipped.Write
	}
	entries, err := f.source.Entries(c.shipped.Index+1, p.Index, uint64(f.options.PartBytes/2))
	if err != nil || entries[len(entries)-1].Index != p.Index {
		return nil
	}
	return f.shipper.lastWriteAfter(c.shipped, entries, p.Revision)
}
