package host

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/wal"
)

// Preparer does the WAL's background work: it preallocates the next segment, and records that the last batch is
// durable.
type Preparer struct {
	host    *Host
	inbox   *queue.Inbox[struct{}] // only its wake-up is used
	appends uint64                 // the WAL's append count at the last Rest
	failing bool                   // the last attempt failed, and that was logged

	// See enforceLimit.
	nextCheck   int64
	idlePeriods uint64 // calls of Rest since the last append
}

func (p *Preparer) wake() { p.inbox.Wake() }

// Step does the pending background work.
func (p *Preparer) Step() {
	select {
	case <-p.inbox.Woken(): // in case the caller did not consume it; a later wake-up steps the part again
	default:
	}
	if p.host.Err() != nil {
		return
	}
	err := p.prepare()
	if errors.Is(err, wal.ErrFailed) {
		p.host.fail(err) // the WAL has failed, and would report that only at the next write
		return
	}
	if err != nil && !p.failing {
		p.host.logger.Warn("failed to preallocate the next WAL segment; it will be created on demand",
			"error", err)
	}
	if p.failing = err != nil; p.failing {
		p.host.prepareErr.CompareAndSwap(nil, &err)
	} else {
		p.host.prepareErr.Store(nil)
	}
	p.enforceLimit()
	p.repairOnline()
	p.host.finishFetches()
}

// Rest does the periodic maintenance. If nothing was appended since the last call, the WAL records that its last batch
// is durable. Until then corruption in that batch is indistinguishable from a torn write.
func (p *Preparer) Rest() {
	if p.host.hasLostDir() {
		return
	}
	appends := p.host.log.Stats().Appends
	idle := appends == p.appends
	p.appends = appends
	p.recheckLimit(idle)
	defer p.host.history.maybeFlush(idle)
	p.host.repairs.snapshotting = nil
	if p.host.repairs.online.Load() != nil || len(p.host.repairs.pendingGroups()) > 0 {
		p.wake()
	}
	if !idle || p.host.Err() != nil {
		return
	}
	if err := p.host.log.Vouch(); err != nil {
		p.host.fail(err)
		return
	}
	p.appends = p.host.log.Stats().Appends
}

// Reader reads old entries back from the log for this member's state machine.
type Reader struct {
	host  *Host
	inbox *queue.Inbox[loadWork]
	batch []loadWork // scratch
}

type loadWork struct {
	group *Group
	load  raft.Load
}

// Step reads all requested entries. It reports whether there is more to do.
func (r *Reader) Step() (more bool) {
	r.batch = r.inbox.Take(r.batch)
	for _, w := range r.batch {
		r.host.load(w)
	}
	return !r.inbox.Empty()
}

// load reads entries from the WAL for the core, and returns their size in bytes.
func (h *Host) load(w loadWork) (bytes int64) {
	if h.Err() != nil {
		return 0
	}
	es, err := h.log.Entries(w.group.id, w.load.From, w.load.To, w.load.MaxBytes)
	if err != nil && w.isRepairable(err) {
		bytes = int64(w.load.MaxBytes) // the core asks again at once, until the entries are compacted
	} else if err != nil && !errors.Is(err, wal.ErrNotFound) { // not found: superseded since the core asked
		// Durable entries cannot be read. The WAL is corrupt, and the member must not continue as if it had them.
		h.fail(err)
		return 0
	}
	for i := range es {
		bytes += int64(es[i].Size())
	}
	h.shard.inbox.Put(input{kind: inputLoaded, group: w.group, load: w.load, entries: es}, 0, 0)
	return bytes
}

// Writer owns the log.
type Writer struct {
	host     *Host
	inbox    *queue.Inbox[saveWork]
	bytesMax int           // bounds a batch, unless a single save is larger
	appended atomic.Uint64 // total bytes ever queued
	busy     atomic.Bool   // a batch is being made durable; cleared before the shard is notified

	batch []saveWork // being made durable, or durable and to be reported
	saves []wal.Save // scratch
	saved bool       // batch is durable

	sinceWake int64 // approximate WAL bytes written since the preparer was last woken
}

type saveWork struct {
	group *Group
	seq   uint64
	save  wal.Save
	bytes int

	onlyAppends bool // it compacts nothing
	barrier     bool // see group_leave.go; there is nothing to save
}

// writeBytesMax bounds a batch. More than that may pile up while the disk is stalled, and a batch that does not fit
// into the next WAL segment has to wait until a larger one is created.
const writeBytesMax = 8 << 20

func (w *Writer) put(g *Group, s *raft.Save) {
	work := saveWork{group: g, seq: s.Seq, save: walSave(g.id, s)}
	work.onlyAppends = s.First == g.onShard.savedFirst && !s.Reset
	g.onShard.savedFirst = s.First
	for i := range s.Entries {
		work.bytes += int(s.Entries[i].Size())
	}
	w.appended.Add(uint64(work.bytes))
	w.inbox.Put(work, work.bytes, 0)
}

func walSave(g raft.GroupID, s *raft.Save) wal.Save {
	return wal.Save{
		Group: g, HardState: s.HardState, Entries: s.Entries, First: s.First, BaseTerm: s.BaseTerm, Reset: s.Reset,
	}
}

// Step makes the queued saves of all groups durable, with one write and one fsync. The next Step reports them. These
// are two steps because time passes between them, in which the shard may queue saves that supersede the batch. Step
// reports whether there is more to do.
func (w *Writer) Step() (more bool) {
	if w.saved {
		w.report()
		return !w.inbox.Empty()
	}
	w.batch = w.inbox.TakeUpTo(w.bytesMax, func(work *saveWork) int { return work.bytes }, w.batch)
	if len(w.batch) == 0 || w.host.Err() != nil {
		return false
	}
	w.busy.Store(true)
	//mutant:false failed-save-acknowledged
	if err := w.save(); err != nil {
		w.busy.Store(false)
		w.host.fail(err) // the disk's state is unknown: this batch must never count as durable
		return false
	}
	w.saved = true
	return true
}

func (w *Writer) save() error {
	w.saves = w.saves[:0]
	for i := range w.batch {
		if !w.batch[i].barrier {
			w.saves = append(w.saves, w.batch[i].save)
		}
	}
	if len(w.saves) == 0 {
		return nil
	}
	defer clear(w.saves)
	observer := w.host.config.Observer
	if observer != nil {
		observer.Saving(w.saves)
	}
	if w.host.config.Tracer != nil {
		w.host.hopSaves(trace.Begun, w.saves)
	}
	err := w.host.log.Append(w.saves)
	if err == nil {
		w.host.history.position.Store(w.host.log.Position())
	}
	if err == nil && w.host.config.Tracer != nil {
		w.host.hopSaves(trace.Synced, w.saves)
	}
	if err == nil && observer != nil {
		observer.Saved(w.saves)
	}
	for i := range w.batch {
		if work := &w.batch[i]; err == nil && !work.barrier && !work.onlyAppends {
			err = w.host.noteMembers(work.group.id)
		}
	}
	return err
}

// report notifies the cores of what is durable.
func (w *Writer) report() {
	w.saved = false
	w.busy.Store(false)
	idle := false
	for i := range w.batch {
		if w.batch[i].barrier {
			w.host.registry.left(w.batch[i].group)
			continue
		}
		// A group's later save covers its earlier ones.
		if work := &w.batch[i]; i+1 == len(w.batch) || w.batch[i+1].group != work.group {
			first, _ := w.host.shard.inbox.Add(input{kind: inputPersisted, group: work.group, seq: work.seq}, 0, 0)
			idle = idle || first
		}
	}
	switch {
	case !idle:
	case w.inbox.Empty():
		w.host.shard.stepInline()
	default: // the next batch has priority: the disk would be idle while this goroutine steps the shard
		w.host.shard.inbox.Wake()
	}
	w.wakePreparer()
}

// preparerWakeBytes is how much of the WAL is written between two steps of the preparer, unless its segments are tiny.
// Waking it for each batch would add 5% to the CPU time of a single caller.
const preparerWakeBytes = 32 << 10

// wakePreparer wakes the preparer if the batch may have created work for it.
func (w *Writer) wakePreparer() {
	const blockBytes = 4 << 10 // the minimum size of a batch on disk
	w.sinceWake += blockBytes
	urgent := false
	for i := range w.batch {
		w.sinceWake += int64(w.batch[i].bytes)
		urgent = urgent || !w.batch[i].onlyAppends
	}
	segment := w.host.config.Log.SegmentBytes
	if urgent || w.sinceWake >= preparerWakeBytes || segment > 0 && 8*w.sinceWake >= segment {
		w.sinceWake = 0
		w.host.preparer.wake()
	}
}

// A group takes a snapshot when its own log is long enough. With thousands of groups the logs would fill the disk
// before that. So the WAL has a bound too (CompactionOptions.SharedTimes). Half of it is the limit for live entries.
// The rest is for dead entries and spare segments, and the WAL enforces that itself (wal.Options.BytesMax).
//
// When the live entries exceed their limit, the groups with the largest logs compact early, until an eighth is free
// again. They retain what a lagging follower needs, unless that has let the entries grow by another quarter.

const (
	reclaimDivisor = 8  // 1/8 of the limit is freed at a time
	recheckDivisor = 16 // the next check comes after 1/16 of the limit is written
	laggingDivisor = 4  // lagging followers may exceed the limit by 1/4
	logQuotaMin    = 64 << 10
)

// prepare calls the WAL's Prepare. It reschedules itself while that makes progress, because an idle WAL gets no append
// that would bring it within its bound.
func (p *Preparer) prepare() error {
	log := p.host.log
	if p.host.config.Compaction.SharedTimes == 0 && p.host.repairs.online.Load() == nil {
		return log.Prepare()
	}
	before := log.Stats()
	err := log.Prepare()
	if after := log.Stats(); err == nil && (after.Moved != before.Moved || after.Bytes != before.Bytes ||
		after.Recycled != before.Recycled) {
		p.wake()
	}
	return err
}

// recheckLimit has enforceLimit check again although little was written, because groups may have been busy the last
// time. It backs off exponentially while the WAL is idle, because each attempt wakes quiescent groups.
func (p *Preparer) recheckLimit(idle bool) {
	if p.idlePeriods++; !idle {
		p.idlePeriods = 0
	}
	if p.nextCheck > 0 && p.idlePeriods&(p.idlePeriods-1) == 0 {
		p.nextCheck = 0
		p.wake()
	}
}

// compactable is a group whose log can be compacted.
type compactable struct {
	id       raft.GroupID
	group    *Group     // nil: it is not joined
	bytes    int64      // size of its log
	upTo     raft.Index // an existing snapshot covers the log up to this index; zero if none does
	snapshot bool       // it should take a snapshot for the rest
}

// enforceLimit compacts the largest logs if the live entries exceed their limit. It is called after writes.
func (p *Preparer) enforceLimit() {
	h := p.host
	limit, written := h.config.Compaction.sharedBytes()/2, int64(h.writer.appended.Load())
	if limit == 0 || written < p.nextCheck {
		return
	}
	live := h.log.Live()
	if live <= limit {
		return
	}
	p.nextCheck = written + limit/recheckDivisor + 1
	logs, total := h.compactableLogs()
	// The logs that cannot be compacted may exceed the limit by themselves. The other groups still keep a little log,
	// or they would take snapshots endlessly, and send one to each follower that is one entry behind.
	excess := min(live-limit+limit/reclaimDivisor, total-limit/reclaimDivisor)
	quota := max(2*limit/int64(len(logs)+1), logQuotaMin)
	if min(live-limit, total) > limit/laggingDivisor {
		quota = 1
	}
	var closed []raft.GroupID
	for i := 0; i < len(logs) && excess > 0; i++ {
		excess -= logs[i].bytes
		if logs[i].group == nil {
			closed = append(closed, logs[i].id)
		} else {
			logs[i].request(quota)
		}
	}
	h.trim(closed)
}

// request has a joined group compact its log.
func (n compactable) request(quota int64) {
	g := n.group
	if n.upTo > 0 {
		in := input{kind: inputSnapshotted, group: g, compact: n.upTo, retention: retention{upTo: quota}}
		g.host.shard.inbox.Put(in, 0, 0)
	}
	if n.snapshot {
		g.onApplier.compaction.quotaPending.Store(true)
		g.host.applier.put(applyWork{group: g, quota: quota})
	}
}

// compactableLogs returns the groups whose logs can be compacted, the largest first, and the total size of these logs.
func (h *Host) compactableLogs() (gains []compactable, total int64) {
	for _, found := range h.log.Groups() {
		if n, ok := h.checkCompactable(found); ok {
			gains, total = append(gains, n), total+n.bytes
		}
	}
	slices.SortStableFunc(gains, func(a, b compactable) int { return cmp.Compare(b.bytes, a.bytes) })
	return gains, total
}

func (h *Host) checkCompactable(found wal.Recovered) (n compactable, ok bool) {
	n = compactable{id: found.Group, group: h.Group(found.Group), bytes: h.log.GroupBytes(found.Group)}
	newest, trims := h.trimPoint(found)
	if n.group == nil {
		return n, trims
	}
	applied, c := n.group.Status().AppliedIndex, &n.group.onApplier.compaction
	if n.group.Err() != nil || applied < found.FirstIndex {
		return n, false
	}
	if trims && newest.Index <= applied {
		n.upTo = newest.Index
	}
	// A snapshot that is larger than the log that it replaces is not worth its cost.
	worth := newest.Small || applied > newest.Index && n.bytes > c.snapshotSize.Load()
	n.snapshot = worth && !c.quotaPending.Load() && !c.busy.Load()
	return n, n.snapshot || n.upTo > 0
}

// trimPoint returns a group's newest snapshot, and whether the log has entries that it covers. A metadata-only one does
// not count: after a crash the state machine may have been rebuilt from these entries, and not synced since.
func (h *Host) trimPoint(found wal.Recovered) (newest snapshot.Meta, trims bool) {
	newest, ok, err := h.snapshots.Latest(found.Group)
	full := ok && err == nil && !newest.Small
	return newest, full && newest.Index >= found.FirstIndex && directory.Holds(directory.LogState(found), newest)
}

// trim compacts the logs of groups that are not joined up to their snapshots.
func (h *Host) trim(ids []raft.GroupID) {
	if len(ids) == 0 {
		return
	}
	h.registry.trimming.Lock()
	defer h.registry.trimming.Unlock()
	var saves []wal.Save
	for _, id := range ids {
		if h.registry.isClaimed(id) {
			continue
		}
		found := h.log.Group(id)
		if m, trims := h.trimPoint(found); trims {
			saves = append(saves, wal.Save{Group: id, HardState: found.HardState, First: m.Index + 1, BaseTerm: m.Term})
		}
	}
	h.checkLog(h.log.Append(saves))
	h.preparer.wake()
}

// compactToQuota takes a snapshot of the current state, and has the log before it compacted.
func (a *Applier) compactToQuota(g *Group, quota int64) {
	defer g.onApplier.compaction.quotaPending.Store(false)
	if g.onApplier.processed > 0 && g.onApplier.canPin() {
		g.onApplier.compaction.setQuota(g.onApplier.processed, quota)
		a.snapshotNow(g, 1)
	}
}
