package host

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
	"github.com/balsa-raft/balsa/raft"
)

// proposalOf finds the proposal of a committed entry by its header, if a caller on this member still waits for it. From
// now on an entry of a later term does not cause a retry. Called by the applier with mu held.
func (g *applierGroup) proposalOf(header []byte) (p *Proposal) {
	//mutant:false result-of-another-members-proposal
	if binary.LittleEndian.Uint64(header) != g.shared.origin {
		p = g.shared.tagged[proposaltag.Tag(header)]
	} else {
		p = g.shared.waiting[binary.LittleEndian.Uint64(header[8:])]
	}
	p.markCommitted()
	if p != nil {
		delete(g.shared.waiting, p.id)
	}
	return p
}

// retryBefore returns, for a retry, the unapplied proposals that were submitted in a term before t. An entry of term t
// is being applied, and the terms in a log never decrease, so they can no longer commit. Called by the applier with mu
// held.
func (g *applierGroup) retryBefore(t raft.Term) []*Proposal {
	var ps []*Proposal
	for _, id := range slices.Sorted(maps.Keys(g.shared.waiting)) {
		//mutant:boundary 2 proposal-retried-in-its-term
		if p := g.shared.waiting[id]; p.term != 0 && p.term < t {
			if g.shared.resetForRetry(p) {
				ps = append(ps, p)
			}
		}
	}
	return ps
}

// resolveSkipped resolves the pending proposals after a restore from a snapshot whose last entry has term t. Proposals
// submitted in term t or earlier may be included in the snapshot, and no entry will show that, so they fail with
// ErrSkipped. The outcome of a session's command is in the snapshot's session table. It returns the proposals that
// certainly had no effect.
func (g *applierGroup) resolveSkipped(t raft.Term) (retries []*Proposal) {
	g.appliedTerm = max(g.appliedTerm, t)
	if err := g.recoverResults(g.processed); err != nil {
		g.fail(err)
		return nil
	}
	defer g.sendLookups()
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(g.shared.waiting)) {
		p := g.shared.waiting[id]
		switch {
		case p == nil || p.term == 0 || p.term > t: // nil: already failed by an earlier proposal of its Order
		case p.session.isCommand() && g.completeFromTable(p):
		case p.session.isCommand() && p.term < t: // it has no entry, or one that had no effect
			if g.shared.resetForRetry(p) {
				retries = append(retries, p)
			}
		default:
			g.shared.finish(p, 0, ErrSkipped)
		}
	}
	return retries
}

// retry has the shard resubmit proposals that certainly had no effect.
func (g *applierGroup) retry(ps []*Proposal) {
	for _, p := range ps {
		g.host.shard.inbox.Put(input{kind: inputRetry, group: g.shared, proposal: p}, 0, 0)
	}
}

// skippedError returns an error if the entry is at or before resumeIndex: the state machine got its effect from a
// snapshot, and produced no response.
func (e *Entry) skippedError(resumeIndex raft.Index) error {
	if e.Index > resumeIndex {
		return nil
	}
	return ErrSkipped
}

// endApplied completes the proposals of g.entries, and returns the number of callers that it notified.
func (g *applierGroup) endApplied(err error) (completed int) {
	g.shared.mu.Lock()
	for i := range g.entries {
		e := &g.entries[i]
		if e.Response != nil && err == nil {
			g.sessions.Store((*session.Response)(e.Response))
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
