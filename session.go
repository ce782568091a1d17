package balsa

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa/host"
)

// Session proposes commands that are executed exactly once, whatever happens to the caller: its context ends, a
// member dies, a reply is lost. A command without an outcome is proposed again, on this member or any other. It is
// then executed if it was not yet, and answered if it was (thesis §6.3). A Session is safe for concurrent use.
//
//	session, err := node.NewSession(ctx)
//	ticket, err := session.Ticket(command)
//	result, err := ticket.Propose(ctx) // and again, until it has an outcome
//
// A session costs one entry in the log, and each of its commands 33 bytes more than a plain one. It is part of the
// replicated state for as long as it is used now and then. If there are more than 65,536 sessions, the one that
// was used the longest ago is forgotten. Then all members refuse its commands with ErrSessionExpired.
//
// Only one process can use a session at a time. To go on with a session in another process, or after a restart,
// give its State to Node.ResumeSession there. A client that must be able to do so writes down State and the
// command after it has the ticket, and before it proposes.
type Session[C, R any] struct {
	node *Node[C, R]
	id   Index

	mu     sync.Mutex
	lowest uint64 // the lowest serial whose answer is still wanted
	// closed[i] says that the answer of serial lowest+i is not wanted any more. The first is false, if there is
	// one.
	closed []bool
}

// SessionState is all that another process needs to go on with a session: see Node.ResumeSession.
type SessionState struct {
	ID Index // the index of the entry that registered the session
	// Next is the serial of the next command. The commands from Wanted up to it are open: they may have no outcome
	// yet.
	Wanted, Next uint64
}

// NewSession registers a session on all members. It takes as long as a Propose, and fails with the same errors.
func (n *Node[C, R]) NewSession(ctx context.Context) (*Session[C, R], error) {
	if err := n.machine.checkResults(n.config.Logger); err != nil {
		return nil, err
	}
	for {
		p := &host.Proposal{}
		p.RegisterSession(host.SessionLimits{})
		id, err := n.propose(ctx, p)
		switch {
		case err == nil:
			return &Session[C, R]{node: n, id: id, lowest: 1}, nil
		// After ErrSkipped nobody has the ID of the session that may have been registered. That session will be
		// forgotten.
		case !errors.Is(err, host.ErrSkipped):
			return nil, fmt.Errorf("balsa: no session was registered: %w", err)
		}
	}
}

// ResumeSession goes on with a session that was begun in another process, or before a restart. Some of its
// commands may still be open. Call Retry for those whose outcome matters, and Release for the others.
func (n *Node[C, R]) ResumeSession(s SessionState) (*Session[C, R], error) {
	if s.ID == 0 || s.Wanted == 0 || s.Next < s.Wanted || s.Next-s.Wanted > openMax {
		return nil, fmt.Errorf("balsa: no session has the state %+v", s)
	}
	return &Session[C, R]{node: n, id: s.ID, lowest: s.Wanted, closed: make([]bool, s.Next-s.Wanted)}, nil
}

// State returns what ResumeSession needs. It is true until the next command of the session begins or ends.
func (s *Session[C, R]) State() SessionState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return SessionState{ID: s.id, Wanted: s.lowest, Next: s.lowest + uint64(len(s.closed))}
}

// End forgets the session on all members. Commands of it that have no outcome by then will never have one. If End
// fails, it can be called again.
func (s *Session[C, R]) End(ctx context.Context) error {
	for {
		p := &host.Proposal{}
		p.EndSession(s.id)
		if _, err := s.node.propose(ctx, p); !errors.Is(err, host.ErrSkipped) {
			return err
		}
	}
}

// Propose replicates a command of the session, as Node.Propose does. If a try has no outcome, it tries again by
// itself until ctx ends. If it fails with ErrUnknownOutcome, nobody will ever know whether the command has taken
// effect. To be able to try again after that, use a Ticket.
func (s *Session[C, R]) Propose(ctx context.Context, command C) (Result[R], error) {
	t, err := s.Ticket(command)
	if err != nil {
		return Result[R]{}, err
	}
	defer t.Release()
	return t.Propose(ctx)
}

// openMax is how far apart the serials of open commands can be. The members have the same limit.
const openMax = host.SessionOpenMax

// Ticket gives a command its place in the session. It does not propose anything yet. It fails with ErrOverloaded
// if the oldest open command is 1,024 commands back: let that one end, or release it.
func (s *Session[C, R]) Ticket(command C) (*Ticket[C, R], error) {
	data, err := s.node.encode(host.SessionHeaderBytes, command)
	if err != nil {
		return nil, err
	}
	version := s.node.machine.versionOf(command)
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.closed) == openMax {
		return nil, fmt.Errorf("%w: %w: command %d of the session is open, and the next would be %d: "+
			"let it end, or release it", ErrNotCommitted, ErrOverloaded, s.lowest, s.lowest+openMax)
	}
	s.closed = append(s.closed, false)
	return &Ticket[C, R]{
		session: s, serial: s.lowest + uint64(len(s.closed)) - 1, version: version, data: data,
	}, nil
}

// Retry returns a ticket for an open command of a session that was resumed. command must be the very command that
// had this serial. Any other command is not executed, and gets the answer of the first one.
func (s *Session[C, R]) Retry(serial uint64, command C) (*Ticket[C, R], error) {
	data, err := s.node.encode(host.SessionHeaderBytes, command)
	if err != nil {
		return nil, err
	}
	version := s.node.machine.versionOf(command)
	s.mu.Lock()
	defer s.mu.Unlock()
	if serial < s.lowest || serial-s.lowest >= uint64(len(s.closed)) || s.closed[serial-s.lowest] {
		return nil, fmt.Errorf("balsa: command %d of the session is not open", serial)
	}
	return &Ticket[C, R]{session: s, serial: serial, version: version, data: data, uncertain: true}, nil
}

// Release says that the answer of a command is not wanted any more. If the command has not been executed by the
// time the session's next command is applied, it never will be.
func (s *Session[C, R]) Release(serial uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if serial < s.lowest || serial-s.lowest >= uint64(len(s.closed)) {
		return
	}
	s.closed[serial-s.lowest] = true
	n := 0
	for n < len(s.closed) && s.closed[n] {
		n++
	}
	s.lowest += uint64(n)
	s.closed = slices.Delete(s.closed, 0, n)
}

// Ticket is a command with its place in a session. Only one goroutine can use it at a time.
type Ticket[C, R any] struct {
	session *Session[C, R]
	serial  uint64
	// data has room for the host's header, and then the command. The first try gives it away as it is.
	data      []byte
	version   int // of the command: see Versioned
	tried     bool
	uncertain bool // a try had no outcome, so the command may have been executed

	ended  bool
	result Result[R]
	err    error // ErrAnswerLost, or nil
}

// Serial returns the command's number in its session, for Session.Retry.
func (t *Ticket[C, R]) Serial() uint64 { return t.serial }

// Release gives the command up: see Session.Release. It is not needed once the ticket has a result.
func (t *Ticket[C, R]) Release() { t.session.Release(t.serial) }

// Propose replicates the command, and returns its result. It goes on trying until ctx ends, whatever happens to
// the leader or the network. It can be called again after any error and, after Session.Retry, on another member.
// However often it is called, the command is executed at most once. Once it was executed, every call returns its
// result.
//
// Otherwise the error says what is known:
//
//   - ErrNotCommitted: no try has taken effect, or ever will.
//   - ErrUnknownOutcome: a try may have taken effect, or may yet. Call Propose again to know.
//   - ErrAnswerLost: the command was applied, at Result.Index, but this member does not know its result. A retry
//     also fails with it if the result does not survive encoding (see Codec): it never returns another value.
//
// If the error also wraps ErrSessionExpired, it is of no use to call Propose again.
func (t *Ticket[C, R]) Propose(ctx context.Context) (Result[R], error) {
	for !t.ended {
		err := t.try(ctx)
		switch {
		case err == nil:
		// A snapshot brought this member forward, so it cannot tell what became of the try. The log will, at the
		// next one.
		case errors.Is(err, host.ErrSkipped):
			t.uncertain = true
		case errors.Is(err, ErrUnknownOutcome):
			t.uncertain = true
			return Result[R]{}, err
		case t.uncertain:
			return Result[R]{}, host.Outcome(ErrUnknownOutcome,
				fmt.Errorf("an earlier try may have taken effect; the last had none: %w", err))
		default:
			return Result[R]{}, err
		}
	}
	return t.result, t.err
}

// try proposes the command once. If it returns nil, the ticket has ended.
func (t *Ticket[C, R]) try(ctx context.Context) error {
	n, w := t.session.node, &waiter[R]{}
	if err := n.mayPropose(ctx, t.version); err != nil {
		return err
	}
	w.Owner, w.Data = w, t.data
	if t.tried {
		// What an earlier try has proposed may be in the log.
		w.Data = slices.Clone(t.data)
	}
	t.tried = true
	w.InSession(host.SessionCommand{Session: t.session.id, Serial: t.serial, Wanted: t.session.wanted()})
	index, err := n.propose(ctx, &w.Proposal)
	switch {
	case errors.Is(err, ErrAnswerLost):
		t.err = err
		if why := n.machine.unstored.Load(); why != nil {
			t.err = fmt.Errorf("%w; the latest result that could not be stored: %v", err, *why)
		}
	case err != nil:
		return err
	}
	t.ended, t.data, t.result = true, nil, Result[R]{Value: w.value, Index: index}
	if b, kept, answered := w.Answer(); answered && kept {
		// The value may alias its bytes. Without the copy, a caller that changes it changes the session table.
		if t.result.Value, err = n.machine.results.Decode(append([]byte{}, b...)); err != nil {
			t.err = fmt.Errorf("%w: it cannot be read: %w", ErrAnswerLost, err)
		}
	}
	t.Release()
	return nil
}

// wanted returns the lowest serial whose answer is still wanted.
func (s *Session[C, R]) wanted() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lowest
}
