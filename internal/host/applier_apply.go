package host

import (
	"bytes"
	"errors"
	"time"

	"github.com/balsa-raft/balsa/internal/base/must"
	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// apply applies a batch, which this member has known to be committed since the given time.
func (g *applierGroup) apply(es []raft.Entry, since time.Duration) {
	if g.host.config.Tracer != nil {
		g.host.hopEntries(g.id, trace.Applying, es)
	}
	g.reportReplayed(es[0].Index-1, 0)
	retries, err := g.prepare(es)
	if err == nil {
		err = g.recoverResults(es[len(es)-1].Index) // before the batch completes, because it may have a retry
	}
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
	//mutant:later 2 callers-complete-before-the-applied-index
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
	g.broken = true // set now: more batches may be queued before the shard learns of the failure
	stopped := g.shared.Err()
	if stopped != nil && errors.Is(err, stopped) { // an interruption, not a failure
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
	g.sendLookups()
	// Do not yield for a few callers while other groups wait: with a thousand groups the pauses would add up.
	if a.yield != nil && (completed >= yieldEvery || a.pool.Idle()) {
		a.yieldToCallers(completed)
	}
	a.completing.Store(false)
	g.host.shard.inbox.EnqueueNoWake(input{kind: inputApplied, group: g.shared, applied: last})
	g.host.shard.wake(a.pool.Idle())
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

// entriesToApply returns the entries of g.entries that the state machine has not applied yet.
func (g *applierGroup) entriesToApply() []Entry { return after(g.entries, g.resumeIndex) }

// after returns the entries of a batch that come after entry i.
func after(batch []Entry, i raft.Index) []Entry {
	n := 0
	//mutant:boundary 2 entry-reapplied-after-restart
	for n < len(batch) && batch[n].Index <= i {
		n++
	}
	return batch[n:]
}

// lastTerm returns the term of the last processed entry.
func (g *applierGroup) lastTerm() raft.Term {
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	return g.appliedTerm
}

// reportConfiguration notifies the shard that appliedConfig, the configuration at index i, is committed and applied.
func (g *applierGroup) reportConfiguration(i raft.Index) {
	c, err := raft.DecodeConfiguration(g.appliedConfig)
	must.Be1(err == nil, "the configuration at %d must decode, as it did before", i)
	at := &raft.ConfigurationAt{Index: i, Configuration: c}
	g.host.shard.inbox.Put(input{kind: inputConfigured, group: g.shared, configuration: at}, 0, 0)
}
