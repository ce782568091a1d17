package host

import (
	"io"

	"github.com/balsa-raft/balsa/internal/host/session"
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
	// ResponsesMax is how many applied commands of all sessions are remembered; 262,144 by default, and at least
	// OpenMax. Beyond it the least recently used session is evicted.
	ResponsesMax uint32
	// ResponseBytesMax is how many bytes of responses are stored; 64 MiB by default. Beyond it the oldest ones are
	// lost, and so is any that exceeds an eighth of it. The table then only remembers that the command was applied.
	ResponseBytesMax uint64
}

// SessionOpenMax is the default of SessionLimits.OpenMax.
const SessionOpenMax = session.OpenMax

// SessionCommand identifies a command of a session.
type SessionCommand struct {
	Session raft.Index // its ID
	Serial  uint64     // of the command, from 1
	// Wanted is the lowest serial whose response is still wanted; at most Serial. Commands with lower serials will not
	// be proposed again.
	Wanted uint64
}

// SessionHeaderBytes is how many bytes the Data of a session's command reserves at its front for the host.
const SessionHeaderBytes = session.CommandHeaderBytes

// Response is the stored response to a session's command. The state machine sets it when it applies the command.
type Response session.Response

// Keep stores the response. The session table takes ownership of b.
func (a *Response) Keep(b []byte) { (*session.Response)(a).Keep(b) }

// Lose records that there is a response, but that it cannot be stored.
func (a *Response) Lose() { (*session.Response)(a).Lose() }

// Record returns the response to the command at i, in the form in which a ResultStore stores it.
func (a *Response) Record(i raft.Index) []byte { return (*session.Response)(a).AppendRecord(nil, i) }

// ResultStore is where a Durable state machine stores Response.Record, atomically with the effect of each session
// command. The applier calls its methods.
type ResultStore interface {
	// LoadResult returns the record of entry i, or nil. An error stops the group.
	LoadResult(i raft.Index) ([]byte, error)
	// DeleteResults deletes the records up to and including an entry.
	DeleteResults(through raft.Index) error
}

// SaveResults saves the responses of a Durable state machine for the next start. After Drain, both Leave and Host.Close
// do that. A simulator calls it between two steps.
func (g *Group) SaveResults() (err error) {
	g.applier.do(&applyWork{group: g, saveResults: &err})
	return err
}

// saveResultsIfDrained is SaveResults for a group that has stopped, and whose applier has no other work.
func (g *Group) saveResultsIfDrained() {
	g.mu.Lock()
	isDrained := g.draining
	g.mu.Unlock()
	if !isDrained {
		return
	}
	if err := g.SaveResults(); err != nil {
		g.host.logger.Warn("failed to save session results; the next start asks the other members for them",
			"group", uint64(g.id), "error", err)
	}
}

// RandomSessionID returns the session ID for a random number.
func RandomSessionID(random uint64) raft.Index { return session.RandomID(random) }

// RegisterSession makes p the registration of a session, with an ID from RandomSessionID. A member on 0.8.0 would stop
// at that entry. While there may be one, id must be zero, and the session's ID is the index at which p is applied.
func (p *Proposal) RegisterSession(id raft.Index, l SessionLimits) {
	p.Data, p.session = session.EncodeRegister(id, session.Limits(l)), &sessionProposal{}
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

// Response returns the stored response to a session's command that was applied before this proposal. Call it after
// Done, and only if there was no error. stored is false if the state machine gave no response. duplicate is false if
// this proposal itself was applied: then Apply had the response.
func (p *Proposal) Response() (response []byte, stored, duplicate bool) {
	return p.session.response, p.session.hasResponse, p.session.duplicate
}
