package host

import (
	"cmp"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wal"
)

// Preparer does the WAL's background work: it preallocates the next segment, and records that the last batch is
// durable.
type Preparer struct {
	host    *Host
	inbox   *queue.Inbox[*Group] // groups whose repaired logs have caught up
	appends uint64               // the WAL's append count at the last Rest
	failing bool                 // the last attempt failed, and that was logged

	snapshotting map[raft.GroupID]bool // see maySnapshot

	// See enforceLimit.
	nextCheck   int64
	idlePeriods uint64 // calls of Rest since the last append
}

func (p *Preparer) wake()      { p.inbox.Wake() }
func (p *Preparer) idle() bool { return len(p.inbox.Woken()) == 0 }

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
	p.failing = err != nil
	if p.failing {
		p.host.prepareErr.CompareAndSwap(nil, &err)
	} else {
		p.host.prepareErr.Store(nil)
	}
	p.enforceLimit()
	p.repairOnline()
	p.finishFetches()
}

// Rest does the periodic maintenance. If nothing was appended since the last call, the WAL records that its last batch
// is durable. Until then corruption in that batch is indistinguishable from a torn write.
func (p *Preparer) Rest() {
	if p.host.stopIfDirLost() {
		return
	}
	appends := p.host.log.Stats().Appends
	idle := appends == p.appends
	p.appends = appends
	p.recheckLimit(idle)
	defer p.flushHistory(idle)
	p.snapshotting = nil
	if p.host.corruption.Load() != nil || len(p.host.repairs.PendingGroups()) > 0 {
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
	if p.host.config.Compaction.SharedTimes == 0 && p.host.corruption.Load() == nil {
		return log.Prepare()
	}
	before := log.Stats()
	err := log.Prepare()
	after := log.Stats()
	progressed := after.Moved != before.Moved || after.Bytes != before.Bytes || after.Recycled != before.Recycled
	if err == nil && progressed {
		p.wake()
	}
	return err
}

// recheckLimit has enforceLimit check again although little was written, because groups may have been busy the last
// time. It backs off exponentially while the WAL is idle, because each attempt wakes quiescent groups.
func (p *Preparer) recheckLimit(idle bool) {
	p.idlePeriods++
	if !idle {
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
	limit, written := h.config.Compaction.sharedBytes()/2, int64(h.appended.Load())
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
		g.snapshots.quotaPending.Store(true)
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
	applied, c := n.group.Status().AppliedIndex, &n.group.snapshots
	if n.group.Err() != nil || applied < found.FirstIndex {
		return n, false
	}
	if trims && newest.Index <= applied {
		n.upTo = newest.Index
	}
	// A snapshot that is larger than the log that it replaces is not worth its cost.
	worth := newest.Small || applied > newest.Index && n.bytes > c.size.Load()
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
func (g *applierGroup) compactToQuota(quota int64) {
	defer g.shared.snapshots.quotaPending.Store(false)
	if g.processed > 0 && g.canPin() {
		g.compaction.setQuota(g.processed, quota)
		g.snapshotNow(1)
	}
}

func (p *Preparer) flushHistory(idle bool) {
	if p.host.Err() == nil {
		p.host.history.MaybeFlush(idle)
	}
}

// finishFetch has the preparer drop the tombstone of a group whose lost entries are durable again.
func (p *Preparer) finishFetch(g *Group) {
	p.inbox.EnqueueNoWake(g)
	p.wake()
}
