package host

import (
	"io"

	"github.com/balsa-raft/balsa/internal/host/hosterr"
	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/raft"
)

// settled is a proposal whose entry is not passed to the state machine, with its outcome.
type settled struct {
	proposal *Proposal
	index    raft.Index
	response *session.Response
	err      error
}

// prepareSession lets the session table decide on an entry. Called by the applier with mu held.
func (g *applierGroup) prepareSession(e *raft.Entry) error {
	s, verdict, a, err := g.sessions.Process(e)
	if err != nil {
		return err
	}
	p := g.proposalOf(e.Data[session.MarkBytes:])
	if s.Kind == session.KindVersion {
		if err := g.adoptVersion(e.Index); err != nil {
			return err
		}
	}
	switch {
	case verdict == session.Apply && s.Kind != session.KindCommand:
		g.settle(p, e.Index, nil, nil)
	case verdict == session.Apply && e.Index <= g.resumeIndex: // the state machine has it, and gives no response
		a.Lose()
		g.results.isDue = true
		g.settle(p, e.Index, a, nil)
	case verdict == session.Apply:
		g.results.isUnsaved = true
		g.entries = append(g.entries, Entry{
			Index: e.Index, Term: e.Term, Command: s.Command, Proposal: p, Response: (*Response)(a),
		})
	case verdict == session.Duplicate: // perhaps in this batch, so the response is read after it
		g.settle(p, a.Index(), a, nil)
	default:
		g.settle(p, 0, nil, rejection(verdict))
	}
	g.shared.sessionCount.Store(int64(g.sessions.Len()))
	return nil
}

// rejection returns the error for an entry that the session table has rejected.
func rejection(v session.Verdict) error {
	switch v {
	case session.Expired:
		return errorf("%w: %w", ErrNotCommitted, ErrSessionExpired)
	case session.WindowFull:
		return errorf("%w: %w: %w", ErrNotCommitted, ErrOverloaded, hosterr.ErrSessionWindow)
	case session.IDInUse:
		return errorf("%w: another session has the same random ID; register again", ErrNotCommitted)
	}
	return errorf("%w: %w", ErrUnknownOutcome, ErrReleased)
}

func (g *applierGroup) settle(p *Proposal, i raft.Index, a *session.Response, err error) {
	if p != nil {
		g.settled = append(g.settled, settled{proposal: p, index: i, response: a, err: err})
	}
}

// completeSettled completes the proposals in g.settled. If the state machine has failed with err, they all fail with
// it: the table's decisions may depend on commands that were not applied.
func (g *applierGroup) completeSettled(err error) {
	for _, s := range g.settled {
		if err != nil {
			s = settled{proposal: s.proposal, err: err}
		}
		g.completeDuplicate(s.proposal, s.index, s.response, s.err)
	}
	clear(g.settled)
	g.settled = g.settled[:0]
}

// completeDuplicate completes the proposal of a duplicate command with the stored response.
func (g *applierGroup) completeDuplicate(p *Proposal, i raft.Index, a *session.Response, err error) {
	switch {
	case a == nil || !a.Lost() || p.finished:
	case g.features.Durable != nil:
		g.awaitLookup(p, i)
		return
	default: // it was lost to a limit, which the other members have too
		err = ErrResultUnavailable
	}
	if a != nil && !p.finished {
		s := p.session
		s.response, s.hasResponse = a.Stored() // the table may drop it at any time
		s.duplicate = true
	}
	g.shared.finish(p, i, err)
}

// completeFromTable completes the proposal of a session's command from the session table. It reports false if the
// command was not applied. Called with mu held.
func (g *applierGroup) completeFromTable(p *Proposal) bool {
	switch verdict, a := g.sessions.Lookup(session.Tag(p.session.command)); verdict {
	case session.Apply:
		return false
	case session.Duplicate:
		g.completeDuplicate(p, a.Index(), a, nil)
	// The session may be newer than the snapshot, or have expired after the command was applied. A retry finds out.
	case session.Expired:
		//mutant:replace ErrSkipped rejection(verdict) live-session-expires
		g.shared.finish(p, 0, ErrSkipped)
	default:
		g.shared.finish(p, 0, rejection(verdict))
	}
	return true
}

// restoreSessions reads the session table from the front of the snapshot at i.
func (g *applierGroup) restoreSessions(r io.Reader, i raft.Index) error {
	b, err := ReadSessionTable(r)
	if err != nil {
		return err
	}
	restored, err := session.Decode(b)
	if err != nil {
		return err
	}
	if g.features.Durable != nil { // the member that took the snapshot may have lost responses that this one has
		restored.RecoverFrom(&g.sessions)
	}
	g.sessions, g.results.isDue = restored, true
	g.shared.sessionCount.Store(int64(g.sessions.Len()))
	return g.adoptVersion(i)
}
