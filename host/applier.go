package host

import (
	"bytes"
	"cmp"
	"errors"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/host/internal/session"
	"github.com/balsa-raft/balsa/internal/must"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/trace"
)

// Applier owns the state machines.
type Applier struct {
	host *Host
	pool *queue.Pool[applyWork]

	// completing is true while callers are notified of their outcomes, and is cleared before the applier wakes the
	// shard. With several groups, the last store wins.
	completing atomic.Bool
	yield      func() // lets the notified callers run first; nil in a simulator
}

// applyWork is one item in a group's apply queue. The field that is set selects the operation.
type applyWork struct {
	group    *Group
	entries  []raft.Entry
	since    time.Duration // shard time at which this member learned that entries are committed
	restore  *raft.Restore
	corrupt  raft.Index     // replace the snapshot at this index with a new one
	outgoing raft.Index     // take an outgoing snapshot at this index or later
	recovery *snapshot.Meta // restore a state machine that has lost its state
	compact  bool           // see Group.CompactSoon
	request  *Taking        // a caller's snapshot request
	quota    int64          // compact the log to at most this many bytes: see wal.go

	checkpoint *checkpointWork
	scheduled  bool // see snapshot_compaction.go

	barrier bool // see group_leave.go
}

// appliersMax bounds the state machines that run or block concurrently. Others wait for a free worker.
const appliersMax = 1 << 10

func newApplier(h *Host) *Applier {
	a := &Applier{host: h}
	a.pool = queue.NewPool(a.do, appliersMax)
	return a
}

func (a *Applier) put(work applyWork) { a.pool.Put(&work.group.toApply, work) }

// Step applies all queued work. It reports whether there is more to do.
func (a *Applier) Step() (more bool) { return a.pool.Step() }

func (a *Applier) do(work *applyWork) {
	switch {
	case work.barrier:
		a.barrier(work.group)
	case work.group.onApplier.broken || work.group.Err() != nil:
	case work.restore != nil:
		a.restore(work.group, *work.restore)
	case work.corrupt > 0:
		a.snapshotNow(work.group, work.corrupt)
	case work.compact:
		a.snapshotNow(work.group, 1)
	case work.scheduled:
		a.takeScheduled(work.group)
	case work.quota > 0:
		a.compactToQuota(work.group, work.quota)
	case work.outgoing > 0:
		a.takeOutgoing(work.group, work.outgoing)
	case work.checkpoint != nil:
		a.checkpoint(work.group, work.checkpoint)
	case work.recovery != nil:
		a.recoverState(work.group, *work.recovery)
	case work.request != nil:
		a.handleRequest(work.group, work.request)
	case work.group.recovery.stateLost.Load():
		work.group.onApplier.unapplied = append(work.group.onApplier.unapplied, *work)
	default:
		a.apply(work.group, work.entries, work.since)
	}
}

func (a *Applier) apply(g *Group, es []raft.Entry, since time.Duration) {
	if a.host.config.Tracer != nil {
		a.host.hopEntries(g.id, trace.Applying, es)
	}
	g.onApplier.reportReplayed(es[0].Index-1, 0)
	retries, err := g.onApplier.prepare(es)
	if fresh := g.onApplier.entriesToApply(); err == nil && len(fresh) > 0 {
		if err = g.machine.Apply(fresh); err == nil {
			g.digests.add(fresh)
		}
		last := &fresh[len(fresh)-1]
		g.onApplier.position, g.onApplier.hasPosition = directory.Position{Index: last.Index, Term: last.Term}, true
	}
	if err != nil {
		g.onApplier.broken = true // set now: more batches may be queued before the shard learns of the failure
		// The commands are committed, but some or all were not applied here.
		if stopped := g.Err(); stopped != nil && errors.Is(err, stopped) { // an interruption, not a failure
			g.onApplier.endApplied(errorf("%w: %w", ErrUnknownOutcome, stopped))
			return
		}
		g.onApplier.endApplied(errorf("%w: %w: %w", ErrUnknownOutcome, ErrFailed, err))
		a.host.shard.inbox.Put(input{kind: inputFailed, group: g, err: err}, 0, 0)
		return
	}
	if a.host.config.Tracer != nil {
		a.host.hopEntries(g.id, trace.Applied, es)
	}
	a.host.tookSince(trace.Executing, 0, since)
	last := &es[len(es)-1]
	g.onApplier.markApplied(es)
	g.onApplier.processed = last.Index
	g.onApplier.reportReplayed(last.Index, last.Term)
	g.appliedIndex.Store(uint64(max(last.Index, g.onApplier.resumeIndex)))
	g.noteFeatureLevel()
	a.completing.Store(true)
	// Do not yield for a few callers while other groups wait: with a thousand groups the pauses would add up.
	if completed := g.onApplier.endApplied(nil); a.yield != nil && (completed >= yieldEvery || a.pool.Idle()) {
		a.yieldToCallers(completed)
	}
	a.completing.Store(false)
	a.host.shard.inbox.EnqueueNoWake(input{kind: inputApplied, group: g, applied: last.Index})
	a.host.shard.wake(a.pool.Idle())
	a.retry(g, retries)
	g.schedule.noteApplied(es)
	g.onApplier.compaction.count(es)
	// Until replay reaches the index that a durable state machine had applied before the start, its state is ahead of
	// the last entry, so no snapshot can be taken.
	if last.Index >= g.onApplier.resumeIndex && g.Err() == nil {
		a.compact(g, last.Index, last.Term)
	}
}

// compact takes a snapshot if one is due. i and t are the index and term of the last applied entry.
func (a *Applier) compact(g *Group, i raft.Index, t raft.Term) {
	if g.sole != nil && g.onApplier.compaction.dueSmall() && a.pinSmall(g, i, t) || !g.onApplier.compaction.due() {
		return
	}
	a.pin(g, i, t, false)
}

// pin captures the current state, at index i and term t, and has the snapshotter write it. An outgoing snapshot is for
// other members.
func (a *Applier) pin(g *Group, i raft.Index, t raft.Term, outgoing bool) error {
	write, err := g.machine.Snapshot()
	if err != nil {
		a.host.logger.Warn("failed to take snapshot; the log is not compacted",
			"group", uint64(g.id), "index", uint64(i), "error", err)
		g.notify(NoticeSnapshotTaken, i, err)
		if !outgoing { // outgoing snapshots are requested repeatedly, and would postpone compaction forever
			g.onApplier.compaction.postpone()
		}
		return err
	}
	write = directory.WithSessions(g.onApplier.sessions.Pin(), write)
	meta := snapshot.Meta{Group: g.id, Index: i, Term: t, Configuration: g.onApplier.appliedConfig}
	meta.Compressed = g.compresses(outgoing)
	work := snapshotWork{group: g, meta: meta, write: write, outgoing: outgoing}
	if outgoing {
		g.onApplier.noteOutgoing(i)
		g.onApplier.compaction.busy.Store(true)
	} else {
		work.retention.upTo = g.onApplier.compaction.quota
		work.compact = g.onApplier.compaction.start()
	}
	a.host.snapshotter.put(work)
	return nil
}

// canPin reports whether a snapshot can be taken: the state machine is at the last processed entry, and no other
// snapshot is being written.
func (g *applierSide) canPin() bool {
	//mutant:true 2 snapshot-of-lost-state
	return g.processed >= g.resumeIndex && !g.recovery.stateLost.Load() && !g.compaction.busy.Load()
}

// takeOutgoing takes a full snapshot for other members, at minIndex or later.
func (a *Applier) takeOutgoing(g *Group, minIndex raft.Index) {
	if g.schedule.outgoing = 0; g.schedule.writing && g.onApplier.compaction.busy.Load() {
		g.schedule.outgoing = minIndex
		return
	}
	g.schedule.writing = false
	if g.onApplier.canPin() && g.onApplier.processed >= minIndex {
		a.pin(g, g.onApplier.processed, g.onApplier.lastTerm(), true)
	}
}

// lastTerm returns the term of the last processed entry.
func (g *applierSide) lastTerm() raft.Term {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.appliedTerm
}

// snapshotNow takes a snapshot immediately, if minIndex is applied. If nothing was applied since the last snapshot, the
// new one has the same index. Replacing a corrupt snapshot depends on that: the group may be unable to commit until a
// lagging member has received it.
func (a *Applier) snapshotNow(g *Group, minIndex raft.Index) {
	if !g.onApplier.canPin() || g.onApplier.processed < minIndex {
		return
	}
	if i, t := g.onApplier.processed, g.onApplier.lastTerm(); g.sole == nil || !a.pinSmall(g, i, t) {
		a.pin(g, i, t, false)
	}
}

// restore restores the state machine from a snapshot on disk.
func (a *Applier) restore(g *Group, s raft.Restore) {
	g.digests.reset()
	m := snapshot.Meta{Group: g.id, Index: s.Index, Term: s.Term}
	if err := g.onApplier.restore(m); err != nil {
		a.fail(g, err)
		return
	}
	g.markRecovered() // first, or the snapshotter would not sync the state machine
	g.noteResumed(m)
	g.onApplier.unapplied = nil // covered by the snapshot
	g.onApplier.markRestored(s.Index, s.Term)
	g.onApplier.processed = s.Index
	g.onApplier.reportReplayed(s.Index, s.Term)
	g.appliedIndex.Store(uint64(max(s.Index, g.onApplier.resumeIndex)))
	g.onApplier.reportConfiguration(s.Index)
	retries := g.onApplier.resolveSkipped(s.Term)
	g.onApplier.compaction.restart()
	a.host.shard.inbox.Put(input{kind: inputApplied, group: g, applied: s.Index}, 0, 0)
	a.retry(g, retries)
}

// fail stops a group whose state machine is only partially restored.
func (a *Applier) fail(g *Group, err error) {
	// Set now, or queued entries would be applied to the partial state and callers would get wrong results.
	g.onApplier.broken = true
	a.host.shard.inbox.Put(input{kind: inputFailed, group: g, err: err}, 0, 0)
}

// retry has the shard resubmit proposals that certainly had no effect.
func (a *Applier) retry(g *Group, ps []*Proposal) {
	for _, p := range ps {
		a.host.shard.inbox.Put(input{kind: inputRetry, group: g, proposal: p}, 0, 0)
	}
}

// reportConfiguration notifies the shard that appliedConfig, the configuration at index i, is committed and applied.
func (g *applierSide) reportConfiguration(i raft.Index) {
	c, err := raft.DecodeConfiguration(g.appliedConfig)
	must.Be1(err == nil, "the configuration at %d must decode, as it did before", i)
	at := &raft.ConfigurationAt{Index: i, Configuration: c}
	g.host.shard.inbox.Put(input{kind: inputConfigured, group: g.Group, configuration: at}, 0, 0)
}

// restore restores the state machine from a snapshot, unless its durable state already covers the snapshot.
func (g *applierSide) restore(m snapshot.Meta) error {
	r, err := g.host.snapshots.Read(m)
	if err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	g.appliedConfig = r.Meta().Configuration
	if !r.Meta().Small {
		// Otherwise a large state would be written again soon after every start.
		g.compaction.snapshotSize.Store(r.Size())
	}
	g.host.reportProgress(RestoringSnapshot, 0, r.Size())
	state := &progressReader{Reader: r, report: g.host.reportProgress, total: r.Size()}
	err = g.restoreSessions(state, m.Index)
	switch {
	//mutant:false 2 state-rolled-back-to-snapshot
	case err != nil || m.Index <= g.resumeIndex:
	case !r.Meta().Small:
		err = g.restoreState(state, m)
	case !g.recovering || !g.recovery.stateLost.Load():
		err = g.restoreCheckpoint(m)
	}
	if err = errors.Join(err, r.Close()); err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	if r.Meta().Compressed { // the cost of a snapshot depends on its size before compression
		g.compaction.snapshotSize.Store(max(r.Size(), state.done))
	}
	g.host.reportProgress(RestoringSnapshot, state.total, state.total)
	return nil
}

// noteResumed notifies the snapshotter that the state machine resumes from a snapshot. The snapshotter syncs a durable
// state machine, which would otherwise need another restore after a crash. It also removes older snapshots. Otherwise a
// member that lags repeatedly would keep every snapshot it receives until it takes one of its own.
func (g *Group) noteResumed(m snapshot.Meta) {
	g.host.snapshotter.put(snapshotWork{group: g, meta: m})
}

// prepare fills g.entries with the commands of es, each with its local proposal, if any. It returns the proposals of
// earlier terms, which can no longer commit and must be retried.
func (g *applierSide) prepare(es []raft.Entry) (retries []*Proposal, err error) {
	g.entries = g.entries[:0]
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range es {
		e := &es[i]
		if e.Term > g.appliedTerm {
			g.appliedTerm = e.Term
			retries = append(retries, g.retryBefore(e.Term)...)
		}
		if e.Type == raft.EntryConfiguration {
			g.appliedConfig = bytes.Clone(e.Data)
			g.reportConfiguration(e.Index)
		}
		switch {
		case e.Type != raft.EntryCommand || len(e.Data) < HeaderBytes:
		case session.IsEntry(e.Data):
			if err = g.prepareSession(e); err != nil {
				return retries, err
			}
		default:
			// The capacity keeps a state machine that appends to its command from overwriting the bytes after it.
			command := e.Data[HeaderBytes:len(e.Data):len(e.Data)]
			g.entries = append(g.entries, Entry{
				Index: e.Index, Term: e.Term, Command: command, Proposal: g.proposalOf(e.Data),
			})
		}
	}
	return retries, nil
}

// A caller often proposes its next command as soon as the previous one is applied. So the applier yields to the callers
// before it reports to the shard. Their commands then reach the shard with that report, as one batch instead of many,
// and the same messages carry the new commit index to the followers.
const (
	// yieldEvery is the number of callers per yield. The scheduler runs about thirty other goroutines before it resumes
	// one that has yielded.
	yieldEvery = 32
	// yieldsMax and yieldTime bound the number and the total time of the yields for one batch. Each can take ten
	// milliseconds if the application's other goroutines keep the CPUs busy.
	yieldsMax = 16
	yieldTime = 2 * time.Millisecond
)

// skippedError returns an error if the entry is at or before resumeIndex: the state machine got its effect from a
// snapshot, and produced no response.
func (e *Entry) skippedError(resumeIndex raft.Index) error {
	switch {
	case e.Index > resumeIndex:
		return nil
	case e.Answer != nil:
		return ErrAnswerLost
	}
	return ErrSkipped
}

// endApplied completes the proposals of g.entries, and returns the number of callers that it notified.
func (g *applierSide) endApplied(err error) (completed int) {
	g.mu.Lock()
	for i := range g.entries {
		e := &g.entries[i]
		if e.Answer != nil && err == nil {
			g.storeResponse(e)
		}
		if e.Proposal != nil && !g.setOutcome(e.Proposal, e.Index, cmp.Or(err, e.skippedError(g.resumeIndex))) {
			e.Proposal = nil // its caller has stopped waiting
		}
	}
	g.completeSettled(err)
	g.mu.Unlock()
	// Not under the mutex: the first callers would block on it with their next commands until the last is woken.
	for i := range g.entries {
		if p := g.entries[i].Proposal; p != nil {
			p.signal()
			completed++
		}
	}
	clear(g.entries)
	return completed
}
