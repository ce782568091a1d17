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

	// ending: callers are being notified of their outcomes, and then the applier will wake the shard. It is false again
	// before that. Of several groups the one counts that has set it last.
	ending atomic.Bool
	yield  func() // lets the notified callers run first; nil in a simulator
}

// applyWork is one item in a group's apply queue. The field that is set says which: entries to apply, a snapshot to
// restore, the index of a corrupt snapshot to replace, the lowest index of an outgoing snapshot, a snapshot for a state
// machine that has lost its state, or a request for a snapshot.
type applyWork struct {
	group    *Group
	entries  []raft.Entry
	since    time.Duration // by the shard's clock: when this member learned that they are committed
	restore  *raft.Restore
	damaged  raft.Index
	outgoing raft.Index
	refill   *snapshot.Meta
	compact  bool    // see Group.CompactSoon
	taking   *Taking // a caller asks for a snapshot
	share    int64   // the log is to be no longer than this: see wal.go

	checkpoint *checkpointWork
	scheduled  bool // see snapshot_compaction.go

	barrier bool // see group_leave.go
}

// appliersMax bounds the state machines that work at the same time, or that block. Others wait for one of them to be
// done.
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
	case work.damaged > 0:
		a.snapshotNow(work.group, work.damaged)
	case work.compact:
		a.snapshotNow(work.group, 1)
	case work.scheduled:
		a.takeScheduled(work.group)
	case work.share > 0:
		a.squeeze(work.group, work.share)
	case work.outgoing > 0:
		a.outgoing(work.group, work.outgoing)
	case work.checkpoint != nil:
		a.checkpoint(work.group, work.checkpoint)
	case work.refill != nil:
		a.refill(work.group, *work.refill)
	case work.taking != nil:
		a.take(work.group, work.taking)
	case work.group.refill.lacks.Load():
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
	again, err := g.onApplier.prepare(es)
	if lacking := g.onApplier.lacking(); err == nil && len(lacking) > 0 {
		if err = g.machine.Apply(lacking); err == nil {
			g.digests.add(lacking)
		}
		last := &lacking[len(lacking)-1]
		g.onApplier.place, g.onApplier.placed = directory.Position{Index: last.Index, Term: last.Term}, true
	}
	if err != nil {
		g.onApplier.broken = true // at once: more batches may wait here before the shard hears of the failure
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
	g.onApplier.taken = last.Index
	g.onApplier.reportReplayed(last.Index, last.Term)
	g.executed.Store(uint64(max(last.Index, g.onApplier.kept)))
	g.noteFeatureLevel()
	a.ending.Store(true)
	// If other groups wait, callers of one are no reason to pause: there is no end to pauses with a thousand groups.
	if ended := g.onApplier.endApplied(nil); a.yield != nil && (ended >= yieldEvery || a.pool.Idle()) {
		a.letGo(ended)
	}
	a.ending.Store(false)
	a.host.shard.inbox.EnqueueNoWake(input{kind: inputApplied, group: g, applied: last.Index})
	a.host.shard.wake(a.pool.Idle())
	a.again(g, again)
	g.schedule.noteApplied(es)
	g.onApplier.compaction.count(es)
	// Until the log reaches what a durable state machine had applied before the start, the machine's state is not
	// that of the last entry, but of a later one.
	if last.Index >= g.onApplier.kept && g.Err() == nil {
		a.compact(g, last.Index, last.Term)
	}
}

// compact takes a snapshot if it is time for one. The last entry that was applied is i, of term t.
func (a *Applier) compact(g *Group, i raft.Index, t raft.Term) {
	if g.sole != nil && g.onApplier.compaction.dueSmall() && a.pinSmall(g, i, t) || !g.onApplier.compaction.due() {
		return
	}
	a.pin(g, i, t, false)
}

// pin has the snapshotter write a snapshot of the state as it is now, for this member or to send to others. That
// is the state of entry i, of term t.
func (a *Applier) pin(g *Group, i raft.Index, t raft.Term, outgoing bool) error {
	write, err := g.machine.Snapshot()
	if err != nil {
		a.host.logger.Warn("failed to take snapshot; the log is not compacted",
			"group", uint64(g.id), "index", uint64(i), "error", err)
		g.notify(NoticeSnapshotTaken, i, err)
		if !outgoing { // those are asked for again and again, and the log would never be compacted
			g.onApplier.compaction.postpone()
		}
		return err
	}
	write = directory.WithSessions(g.onApplier.sessions.Pin(), write)
	meta := snapshot.Meta{Group: g.id, Index: i, Term: t, Configuration: g.onApplier.machineAt}
	meta.Compressed = g.compresses(outgoing)
	work := snapshotWork{group: g, meta: meta, write: write, outgoing: outgoing}
	if outgoing {
		g.onApplier.noteOutgoing(i)
		g.onApplier.compaction.busy.Store(true)
	} else {
		work.spare.upTo = g.onApplier.compaction.share
		work.compact = g.onApplier.compaction.begin()
	}
	a.host.snapshotter.put(work)
	return nil
}

// canPin reports whether a snapshot can be taken of the state machine: its state is that of the last entry that was
// applied, and no other snapshot is being written.
func (g *applierSide) canPin() bool {
	//mutant:true 2 snapshot-of-lost-state
	return g.taken >= g.kept && !g.refill.lacks.Load() && !g.compaction.busy.Load()
}

// outgoing has a whole snapshot made for other members, of entry least or a later one.
func (a *Applier) outgoing(g *Group, least raft.Index) {
	if g.schedule.outgoing = 0; g.schedule.writing && g.onApplier.compaction.busy.Load() {
		g.schedule.outgoing = least
		return
	}
	g.schedule.writing = false
	if g.onApplier.canPin() && g.onApplier.taken >= least {
		a.pin(g, g.onApplier.taken, g.onApplier.termTaken(), true)
	}
}

// termTaken returns the term of the last entry that was applied.
func (g *applierSide) termTaken() raft.Term {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.appliedTerm
}

// snapshotNow takes a snapshot at once, if the entry at least was applied. If nothing was applied since the last
// snapshot, the new one is of the same entry. A corrupt snapshot must be replaceable in that way: perhaps nothing can
// be committed before the member that lacks it has it.
func (a *Applier) snapshotNow(g *Group, least raft.Index) {
	if !g.onApplier.canPin() || g.onApplier.taken < least {
		return
	}
	if i, t := g.onApplier.taken, g.onApplier.termTaken(); g.sole == nil || !a.pinSmall(g, i, t) {
		a.pin(g, i, t, false)
	}
}

// restore has the state machine continue from a snapshot, which is on disk.
func (a *Applier) restore(g *Group, s raft.Restore) {
	g.digests.reset()
	m := snapshot.Meta{Group: g.id, Index: s.Index, Term: s.Term}
	if err := g.onApplier.restore(m); err != nil {
		a.fail(g, err)
		return
	}
	g.refilled() // first, or the snapshotter would not sync the state machine
	g.continues(m)
	g.onApplier.unapplied = nil // part of the snapshot
	g.onApplier.markRestored(s.Index, s.Term)
	g.onApplier.taken = s.Index
	g.onApplier.reportReplayed(s.Index, s.Term)
	g.executed.Store(uint64(max(s.Index, g.onApplier.kept)))
	g.onApplier.reportConfiguration(s.Index)
	again := g.onApplier.skipped(s.Term)
	g.onApplier.compaction.restart()
	a.host.shard.inbox.Put(input{kind: inputApplied, group: g, applied: s.Index}, 0, 0)
	a.again(g, again)
}

// fail stops a group whose machine has a part of a state.
func (a *Applier) fail(g *Group, err error) {
	// At once: what already waits here would be applied to that part, and callers would believe the results.
	g.onApplier.broken = true
	a.host.shard.inbox.Put(input{kind: inputFailed, group: g, err: err}, 0, 0)
}

// again has the shard propose once more what has certainly had no effect.
func (a *Applier) again(g *Group, ps []*Proposal) {
	for _, p := range ps {
		a.host.shard.inbox.Put(input{kind: inputRetry, group: g, proposal: p}, 0, 0)
	}
}

// reportConfiguration notifies the shard that machineAt, the configuration at entry i, is committed and applied.
func (g *applierSide) reportConfiguration(i raft.Index) {
	c, err := raft.DecodeConfiguration(g.machineAt)
	must.Be1(err == nil, "the configuration at %d was read before", i)
	at := &raft.ConfigurationAt{Index: i, Configuration: c}
	g.host.shard.inbox.Put(input{kind: inputConfigured, group: g.Group, configuration: at}, 0, 0)
}

// restore restores the state machine from a snapshot, unless it has kept a state that includes it.
func (g *applierSide) restore(m snapshot.Meta) error {
	r, err := g.host.snapshots.Read(m)
	if err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	g.machineAt = r.Meta().Configuration
	if !r.Meta().Small {
		// Otherwise a large state would be written again soon after every start.
		g.compaction.snapshotSize.Store(r.Size())
	}
	g.host.reportProgress(RestoringSnapshot, 0, r.Size())
	state := &counted{Reader: r, tell: g.host.reportProgress, total: r.Size()}
	err = g.restoreSessions(state, m.Index)
	switch {
	//mutant:false 2 state-rolled-back-to-snapshot
	case err != nil || m.Index <= g.kept:
	case !r.Meta().Small:
		err = g.restoreState(state, m)
	case !g.recovering || !g.refill.lacks.Load():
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

// continues notifies the snapshotter that the state machine resumes from a snapshot. The snapshotter syncs a durable
// machine, which would otherwise have to be restored again after a crash. It also removes the snapshots before this
// one. Otherwise a member that lags again and again would keep each snapshot that it was sent, until it has applied
// enough for one of its own.
func (g *Group) continues(m snapshot.Meta) {
	g.host.snapshotter.put(snapshotWork{group: g, meta: m})
}

// prepare fills g.entries with the commands of es, each with the proposal that waits for it here. It returns the
// proposals of earlier terms, which are now certain never to come.
func (g *applierSide) prepare(es []raft.Entry) (again []*Proposal, err error) {
	g.entries = g.entries[:0]
	g.mu.Lock()
	defer g.mu.Unlock()
	for i := range es {
		e := &es[i]
		if e.Term > g.appliedTerm {
			g.appliedTerm = e.Term
			again = append(again, g.passed(e.Term)...)
		}
		if e.Type == raft.EntryConfiguration {
			g.machineAt = bytes.Clone(e.Data)
			g.reportConfiguration(e.Index)
		}
		switch {
		case e.Type != raft.EntryCommand || len(e.Data) < HeaderBytes:
		case session.IsEntry(e.Data):
			if err = g.prepareSession(e); err != nil {
				return again, err
			}
		default:
			// The capacity keeps a state machine that appends to its command from overwriting the bytes after it.
			command := e.Data[HeaderBytes:len(e.Data):len(e.Data)]
			g.entries = append(g.entries, Entry{
				Index: e.Index, Term: e.Term, Command: command, Proposal: g.proposalOf(e.Data),
			})
		}
	}
	return again, nil
}

// Callers that learn that their commands were applied often have the next command at once. So the applier lets
// them go first, and reports to the shard after that. Their commands then come to the shard together with that
// report, as one batch instead of many, and followers learn of the commit with the same messages.
const (
	// yieldEvery is how many callers the applier yields once for. The scheduler comes back to a goroutine that has
	// yielded after it has run some thirty others.
	yieldEvery = 32
	// yieldsMax bounds how often it yields for one batch, and yieldTime for how long. Each time can take ten
	// milliseconds if other goroutines of the application keep the CPUs busy.
	yieldsMax = 16
	yieldTime = 2 * time.Millisecond
)

// unanswered returns an error if the entry is not after kept: the state machine has its effect from a snapshot, and has
// produced no response.
func (e *Entry) unanswered(kept raft.Index) error {
	switch {
	case e.Index > kept:
		return nil
	case e.Answer != nil:
		return ErrAnswerLost
	}
	return ErrSkipped
}

// endApplied gives the callers of g.entries their outcomes, and returns how many callers there were.
func (g *applierSide) endApplied(err error) (ended int) {
	g.mu.Lock()
	for i := range g.entries {
		e := &g.entries[i]
		if e.Answer != nil && err == nil {
			g.sessionAnswered(e)
		}
		if e.Proposal != nil && !g.decide(e.Proposal, e.Index, cmp.Or(err, e.unanswered(g.kept))) {
			e.Proposal = nil // its caller has left
		}
	}
	g.endSettled(err)
	g.mu.Unlock()
	// Not under the mutex: the first callers would block on it with their next commands until the last is woken.
	for i := range g.entries {
		if p := g.entries[i].Proposal; p != nil {
			p.signal()
			ended++
		}
	}
	clear(g.entries)
	return ended
}
