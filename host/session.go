package host

import (
	"io"

	"github.com/balsa-raft/balsa/host/internal/session"
	"github.com/balsa-raft/balsa/raft"
)

// SessionLimits bound the session table. They are replicated in the log, so that all members use the same ones. Those
// of the latest registration apply.
type SessionLimits struct {
	// SessionsMax is the maximum number of sessions; 65,536 by default. Beyond it the least recently used session is
	// evicted.
	SessionsMax uint32
	// OpenMax is how far a command's serial can be above the lowest one whose response is still wanted; 1,024 by
	// default. Commands beyond that are rejected. A limit on the number of responses would not do: later commands could
	// exhaust it, and starve the command with the lowest serial.
	OpenMax uint32
	// AnswersMax is how many applied commands of all sessions are remembered; 262,144 by default, and at least OpenMax.
	// Beyond it the least recently used session is evicted.
	AnswersMax uint32
	// AnswerBytesMax is how many bytes of responses are stored; 64 MiB by default. Beyond it the oldest ones are lost,
	// and so is any that exceeds an eighth of it. The table then only remembers that the command was applied.
	AnswerBytesMax uint64
}

// SessionOpenMax is the default of SessionLimits.OpenMax.
const SessionOpenMax = session.OpenMax

// SessionCommand identifies a command of a session.
type SessionCommand struct {
	Session raft.Index // the index of its registration
	Serial  uint64     // of the command, from 1
	// Wanted is the lowest serial whose response is still wanted; at most Serial. Commands with lower serials will not
	// be proposed again.
	Wanted uint64
}

// SessionHeaderBytes is how many bytes the Data of a session's command reserves at its front for the host.
const SessionHeaderBytes = session.CommandHeaderBytes

// Answer is the stored response to a session's command. The state machine sets it when it applies the command.
type Answer session.Response

// Keep stores the response. The session table takes ownership of b.
func (a *Answer) Keep(b []byte) { (*session.Response)(a).Keep(b) }

// Lose records that there is a response, but that it cannot be stored.
func (a *Answer) Lose() { (*session.Response)(a).Lose() }

// RegisterSession makes p the registration of a session. The session's ID is the index at which p is applied.
func (p *Proposal) RegisterSession(l SessionLimits) {
	p.Data, p.session = session.EncodeRegister(session.Limits(l)), &sessionProposal{}
}

// EndSession makes p the entry that closes a session.
func (p *Proposal) EndSession(id raft.Index) {
	p.Data, p.session = session.EncodeEnd(id), &sessionProposal{}
}

// InSession makes p a command of a session. Data is SessionHeaderBytes of reserved space and then the command.
func (p *Proposal) InSession(c SessionCommand) {
	session.PutTag(p.Data, session.Tag(c))
	p.session = &sessionProposal{command: c}
}

// sessionProposal is the part of a Proposal that only session entries need.
type sessionProposal struct {
	command SessionCommand // zero for an entry that registers or closes a session

	// The response, if the command was applied before this proposal. Guarded by Group.mu.
	response    []byte
	hasResponse bool // a response was stored
	duplicate   bool // the command is a duplicate
}

func (s *sessionProposal) isCommand() bool { return s != nil && s.command.Session != 0 }

// ReadSessionTable reads the session table from the front of a snapshot, and returns its bytes. Members that have
// applied the same entries have the same bytes, except for responses that were lost.
func ReadSessionTable(r io.Reader) ([]byte, error) { return session.Read(r) }

// SameSessions reports whether two tables, as ReadSessionTable returns them, are equal except for responses that one of
// them has lost.
func SameSessions(a, b []byte) bool { return session.Equal(a, b) }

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
	case s.Kind != session.KindCommand:
		g.settle(p, e.Index, nil, nil)
	case verdict == session.Apply:
		g.entries = append(g.entries, Entry{
			Index: e.Index, Term: e.Term, Command: s.Command, Proposal: p, Answer: (*Answer)(a),
		})
	case verdict == session.Duplicate: // perhaps in this batch, so the response is read after it
		g.settle(p, a.Index(), a, nil)
	default:
		g.settle(p, 0, nil, rejection(verdict))
	}
	g.shared.sessionCount.Store(int64(g.sessions.Len()))
	return nil
}

// rejection returns the error for a command that the session table has rejected.
func rejection(v session.Verdict) error {
	switch v {
	case session.Expired:
		return errorf("%w: %w", ErrNotCommitted, ErrSessionExpired)
	case session.WindowFull:
		return errorf("%w: %w: the session still has an open command too far back; complete or release it first",
			ErrNotCommitted, ErrOverloaded)
	}
	return errorf("%w: the session has released the command", ErrUnknownOutcome)
}

func (g *applierGroup) settle(p *Proposal, i raft.Index, a *session.Response, err error) {
	if p != nil {
		g.settled = append(g.settled, settled{proposal: p, index: i, response: a, err: err})
	}
}

// storeResponse stores the state machine's response to a session's command.
func (g *applierGroup) storeResponse(e *Entry) {
	if e.Index <= g.resumeIndex {
		e.Answer.Lose() // the state machine has applied it before a restart
	}
	g.sessions.Store((*session.Response)(e.Answer))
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
	if a != nil && a.Lost() {
		err = ErrAnswerLost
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
	case session.Expired: // it may have been applied before the session expired
		g.shared.finish(p, 0, errorf("%w: %w", ErrUnknownOutcome, ErrSessionExpired))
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
	g.sessions, err = session.Decode(b)
	if err != nil {
		return err
	}
	g.shared.sessionCount.Store(int64(g.sessions.Len()))
	return g.adoptVersion(i)
}

// Answer returns the stored response to a session's command that was applied before this proposal. Call it after Done,
// and only if there was no error. stored is false if the state machine gave no response. duplicate is false if this
// proposal itself was applied: then Apply had the response.
func (p *Proposal) Answer() (response []byte, stored, duplicate bool) {
	return p.session.response, p.session.hasResponse, p.session.duplicate
}
