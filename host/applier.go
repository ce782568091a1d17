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

// Applier is the pool of workers that call the state machines.
type Applier struct {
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

func newApplier() *Applier {
	return &Applier{pool: queue.NewPool(func(w *applyWork) { w.group.applier.do(w) }, appliersMax)}
}

func (a *Applier) put(work applyWork) { a.pool.Put(&work.group.toApply, work) }

// Step applies all queued work. It reports whether there is more to do.
func (a *Applier) Step() (more bool) { return a.pool.Step() }

// do implements worker.
func (g *applierGroup) do(work *applyWork) {
	switch {
	case work.barrier:
		g.barrier()
	case g.broken || g.shared.Err() != nil:
	case work.restore != nil:
		g.install(*work.restore)
	case work.corrupt > 0:
		g.snapshotNow(work.corrupt)
	case work.compact:
		g.snapshotNow(1)
	case work.scheduled:
		g.takeScheduled()
	case work.quota > 0:
		g.compactToQuota(work.quota)
	case work.outgoing > 0:
		g.takeOutgoing(work.outgoing)
	case work.checkpoint != nil:
		g.checkpoint(work.checkpoint)
	case work.recovery != nil:
		g.recoverState(*work.recovery)
	case work.request != nil:
		g.handleRequest(work.request)
	case g.shared.recovery.stateLost.Load():
		g.unapplied = append(g.unapplied, *work)
	default:
		g.apply(work.entries, work.since)
	}
}

// apply applies a batch, which this member has known to be committed since the given time.
func (g *applierGroup) apply(es []raft.Entry, since time.Duration) {
	if g.host.config.Tracer != nil {
		g.host.hopEntries(g.id, trace.Applying, es)
	}
	g.reportReplayed(es[0].Index-1, 0)
	retries, err := g.prepare(es)
	if fresh := g.entriesToApply(); err == nil && len(fresh) > 0 {
		err = g.machine.Apply(fresh)
		if err == nil {
			g.shared.digests.add(fresh)
		}
		last := &fresh[len(fresh)-1]
		g.position, g.hasPosition = directory.Position{Index: last.Index, Term: last.Term}, true
	}
	if err != nil {
		g.failBatch(err)
		return
	}
	if g.host.config.Tracer != nil {
		g.host.hopEntries(g.id, trace.Applied, es)
	}
	g.host.tookSince(trace.Executing, 0, since)
	last := &es[len(es)-1]
	g.markApplied(es)
	g.processed = last.Index
	g.reportReplayed(last.Index, last.Term)
	g.shared.appliedIndex.Store(uint64(max(last.Index, g.resumeIndex)))
	g.noteFeatureLevel()
	g.reportApplied(last.Index)
	g.retry(retries)
	g.shared.snapshots.noteApplied(es)
	g.compaction.count(es)
	// Until replay reaches the index that a durable state machine had applied before the start, its state is ahead of
	// the last entry, so no snapshot can be taken.
	if last.Index >= g.resumeIndex && g.shared.Err() == nil {
		g.compact(last.Index, last.Term)
	}
}

// failBatch stops the group. The batch is committed, but some or all of its commands were not applied here.
func (g *applierGroup) failBatch(err error) {
	g.broken = true                                                           // set now: more batches may be queued before the shard learns of the failure
	if stopped := g.shared.Err(); stopped != nil && errors.Is(err, stopped) { // an interruption, not a failure
		g.endApplied(errorf("%w: %w", ErrUnknownOutcome, stopped))
		return
	}
	g.endApplied(errorf("%w: %w: %w", ErrUnknownOutcome, ErrFailed, err))
	g.shared.Fail(err)
}

// reportApplied notifies the callers of a batch, and then the shard.
func (g *applierGroup) reportApplied(last raft.Index) {
	a := g.host.applier
	a.completing.Store(true)
	completed := g.endApplied(nil)
	// Do not yield for a few callers while other groups wait: with a thousand groups the pauses would add up.
	if a.yield != nil && (completed >= yieldEvery || a.pool.Idle()) {
		a.yieldToCallers(completed)
	}
	a.completing.Store(false)
	g.host.shard.inbox.EnqueueNoWake(input{kind: inputApplied, group: g.shared, applied: last})
	g.host.shard.wake(a.pool.Idle())
}

// compact takes a snapshot if one is due. i and t are the index and term of the last applied entry.
func (g *applierGroup) compact(i raft.Index, t raft.Term) {
	if g.sole != nil && g.compaction.dueSmall() && g.pinSmall(i, t) {
		return
	}
	if g.compaction.due() {
		g.pin(i, t, false)
	}
}

// pin captures the current state, at index i and term t, and has the snapshotter write it. An outgoing snapshot is for
// other members.
func (g *applierGroup) pin(i raft.Index, t raft.Term, outgoing bool) error {
	write, err := g.machine.Snapshot()
	if err != nil {
		g.host.logger.Warn("failed to take snapshot; the log is not compacted",
			"group", uint64(g.id), "index", uint64(i), "error", err)
		g.shared.notify(NoticeSnapshotTaken, i, err)
		if !outgoing { // outgoing snapshots are requested repeatedly, and would postpone compaction forever
			g.compaction.postpone()
		}
		return err
	}
	write = directory.WithSessions(g.sessions.Pin(), write)
	meta := snapshot.Meta{Group: g.id, Index: i, Term: t, Configuration: g.appliedConfig}
	meta.Compressed = g.compresses(outgoing)
	work := snapshotWork{group: g.shared, meta: meta, write: write, outgoing: outgoing}
	if outgoing {
		g.noteOutgoing(i)
		g.shared.snapshots.busy.Store(true)
	} else {
		work.retention.upTo = g.compaction.quota
		work.compact = g.compaction.start()
	}
	g.host.snapshotter.put(work)
	return nil
}

// canPin reports whether a snapshot can be taken: the state machine is at the last processed entry, and no other
// snapshot is being written.
func (g *applierGroup) canPin() bool {
	//mutant:true 2 snapshot-of-lost-state
	return g.processed >= g.resumeIndex && !g.shared.recovery.stateLost.Load() && !g.shared.snapshots.busy.Load()
}

// takeOutgoing takes a full snapshot for other members, at minIndex or later.
func (g *applierGroup) takeOutgoing(minIndex raft.Index) {
	g.deferredOutgoing = 0
	if g.wroteScheduled && g.shared.snapshots.busy.Load() {
		g.deferredOutgoing = minIndex
		return
	}
	g.wroteScheduled = false
	if g.canPin() && g.processed >= minIndex {
		g.pin(g.processed, g.lastTerm(), true)
	}
}

// lastTerm returns the term of the last processed entry.
func (g *applierGroup) lastTerm() raft.Term {
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	return g.appliedTerm
}

// snapshotNow takes a snapshot immediately, if minIndex is applied. If nothing was applied since the last snapshot, the
// new one has the same index. Replacing a corrupt snapshot depends on that: the group may be unable to commit until a
// lagging member has received it.
func (g *applierGroup) snapshotNow(minIndex raft.Index) {
	if !g.canPin() || g.processed < minIndex {
		return
	}
	i, t := g.processed, g.lastTerm()
	pinned := g.sole != nil && g.pinSmall(i, t)
	if !pinned {
		g.pin(i, t, false)
	}
}

// install restores the state machine from a snapshot on disk.
func (g *applierGroup) install(s raft.Restore) {
	g.shared.digests.reset()
	m := snapshot.Meta{Group: g.id, Index: s.Index, Term: s.Term}
	if err := g.restore(m); err != nil {
		g.fail(err)
		return
	}
	g.markRecovered() // first, or the snapshotter would not sync the state machine
	g.shared.noteResumed(m)
	g.unapplied = nil // covered by the snapshot
	g.markRestored(s.Index, s.Term)
	g.processed = s.Index
	g.reportReplayed(s.Index, s.Term)
	g.shared.appliedIndex.Store(uint64(max(s.Index, g.resumeIndex)))
	g.reportConfiguration(s.Index)
	retries := g.resolveSkipped(s.Term)
	g.compaction.restart()
	g.host.shard.inbox.Put(input{kind: inputApplied, group: g.shared, applied: s.Index}, 0, 0)
	g.retry(retries)
}

// fail stops a group whose state machine is only partially restored.
func (g *applierGroup) fail(err error) {
	// Set now, or queued entries would be applied to the partial state and callers would get wrong results.
	g.broken = true
	g.host.shard.inbox.Put(input{kind: inputFailed, group: g.shared, err: err}, 0, 0)
}

// retry has the shard resubmit proposals that certainly had no effect.
func (g *applierGroup) retry(ps []*Proposal) {
	for _, p := range ps {
		g.host.shard.inbox.Put(input{kind: inputRetry, group: g.shared, proposal: p}, 0, 0)
	}
}

// reportConfiguration notifies the shard that appliedConfig, the configuration at index i, is committed and applied.
func (g *applierGroup) reportConfiguration(i raft.Index) {
	c, err := raft.DecodeConfiguration(g.appliedConfig)
	must.Be1(err == nil, "the configuration at %d must decode, as it did before", i)
	at := &raft.ConfigurationAt{Index: i, Configuration: c}
	g.host.shard.inbox.Put(input{kind: inputConfigured, group: g.shared, configuration: at}, 0, 0)
}

// restore restores the state machine from a snapshot, unless its durable state already covers the snapshot.
func (g *applierGroup) restore(m snapshot.Meta) error {
	r, err := g.host.snapshots.Read(m)
	if err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	g.appliedConfig = r.Meta().Configuration
	if !r.Meta().Small {
		// Otherwise a large state would be written again soon after every start.
		g.shared.snapshots.size.Store(r.Size())
	}
	g.host.reportProgress(RestoringSnapshot, 0, r.Size())
	state := &progressReader{Reader: r, report: g.host.reportProgress, total: r.Size()}
	err = g.restoreSessions(state, m.Index)
	switch {
	//mutant:false 2 state-rolled-back-to-snapshot
	case err != nil || m.Index <= g.resumeIndex:
	case !r.Meta().Small:
		err = g.restoreState(state, m)
	case !g.recovering || !g.shared.recovery.stateLost.Load():
		err = g.restoreCheckpoint(m)
	}
	if err := errors.Join(err, r.Close()); err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	if r.Meta().Compressed { // the cost of a snapshot depends on its size before compression
		g.shared.snapshots.size.Store(max(r.Size(), state.done))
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
func (g *applierGroup) prepare(es []raft.Entry) (retries []*Proposal, err error) {
	g.entries = g.entries[:0]
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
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
			if err := g.prepareSession(e); err != nil {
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
func (g *applierGroup) endApplied(err error) (completed int) {
	g.shared.mu.Lock()
	for i := range g.entries {
		e := &g.entries[i]
		if e.Answer != nil && err == nil {
			g.storeResponse(e)
		}
		if e.Proposal != nil && !g.shared.setOutcome(e.Proposal, e.Index, cmp.Or(err, e.skippedError(g.resumeIndex))) {
			e.Proposal = nil // its caller has stopped waiting
		}
	}
	g.completeSettled(err)
	g.shared.mu.Unlock()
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
