package balsa

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa/internal/host"
)

// Session is a client session (thesis §6.3): its commands are applied exactly once, despite timeouts, member failures
// and lost responses. A command without an outcome can be retried on any member. It is applied if it was not yet, and
// otherwise returns the stored result. A Session is safe for concurrent use.
//
//	session, err := node.NewSession(ctx)
//	request, err := session.NewRequest(command)
//	result, err := request.Propose(ctx) // and again, until it has an outcome
//
// A session costs one log entry, and 33 extra bytes per command. It is part of the replicated state. Beyond 65,536
// sessions the least recently used one is evicted, and all members then reject its commands with ErrSessionExpired.
//
// Only one process at a time may use a session. To continue it in another process, or after a restart, pass its State
// to Node.ResumeSession. For that, a client persists State and the command after it gets the request, and before it
// proposes. For a client in another process than the members, see Node.ProposeOnce.
type Session[C, R any] struct {
	node *Node[C, R]
	id   Index

	mu     sync.Mutex
	lowest uint64 // the lowest serial whose result is still needed
	// released[i] is set once the result of serial lowest+i is no longer needed. released[0], if present, is false.
	released []bool
}

// SessionState is what another process needs to continue a session: see Node.ResumeSession.
type SessionState struct {
	ID Index // the index of the entry that registered the session
	// Next is the serial of the next command. The commands from Wanted up to Next are open: they may have no outcome
	// yet.
	Wanted, Next uint64
}

// NewSession registers a session on all members. It has the latency and the errors of Propose.
func (n *Node[C, R]) NewSession(ctx context.Context) (*Session[C, R], error) {
	id, err := n.RegisterSession(ctx)
	if err != nil {
		return nil, err
	}
	return &Session[C, R]{node: n, id: id, lowest: 1}, nil
}

// ResumeSession continues a session of another process, or from before a restart. Some of its commands may still be
// open. Call Retry for those whose outcome matters, and Release for the others.
func (n *Node[C, R]) ResumeSession(s SessionState) (*Session[C, R], error) {
	if s.ID == 0 || s.Wanted == 0 || s.Next < s.Wanted || s.Next-s.Wanted > openMax {
		return nil, fmt.Errorf("balsa: invalid session state %+v", s)
	}
	return &Session[C, R]{node: n, id: s.ID, lowest: s.Wanted, released: make([]bool, s.Next-s.Wanted)}, nil
}

// State returns what ResumeSession needs. It is valid until the session's next command starts or completes.
func (s *Session[C, R]) State() SessionState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return SessionState{ID: s.id, Wanted: s.lowest, Next: s.lowest + uint64(len(s.released))}
}

// End deletes the session on all members. Its commands that have no outcome by then never get one. It is safe to retry.
func (s *Session[C, R]) End(ctx context.Context) error { return s.node.EndSession(ctx, s.id) }

// Propose replicates a command of the session, like Node.Propose. It retries attempts with an unknown outcome until ctx
// ends. After ErrUnknownOutcome the outcome can no longer be determined: to be able to retry then, use a Request.
func (s *Session[C, R]) Propose(ctx context.Context, command C) (Result[R], error) {
	t, err := s.NewRequest(command)
	if err != nil {
		return Result[R]{}, err
	}
	defer t.Release()
	return t.propose(ctx)
}

// openMax is the maximum distance between the serials of open commands. The replicated session table enforces the same
// limit.
const openMax = host.SessionOpenMax

// NewRequest assigns the next serial number to a command, without proposing it. It fails with ErrOverloaded if the
// oldest open command is 1,024 serials back: complete or release that one first.
func (s *Session[C, R]) NewRequest(command C) (*Request[C, R], error) {
	data, err := s.node.encode(host.SessionHeaderBytes, command)
	if err != nil {
		return nil, err
	}
	version := s.node.machine.versionOf(command)
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.released) == openMax {
		return nil, errorf("%w: %w: command %d of the session is open, and the next would be %d: complete or "+
			"release it first", ErrNotCommitted, ErrOverloaded, s.lowest, s.lowest+openMax)
	}
	s.released = append(s.released, false)
	return &Request[C, R]{
		session: s, serial: s.lowest + uint64(len(s.released)) - 1, version: version, data: data,
	}, nil
}

// Retry returns a request for an open command of a resumed session. command must be the one that had this serial: if
// that was applied, any other is not, and gets its result.
func (s *Session[C, R]) Retry(serial uint64, command C) (*Request[C, R], error) {
	s.mu.Lock()
	isOpen := serial >= s.lowest && serial-s.lowest < uint64(len(s.released)) && !s.released[serial-s.lowest]
	s.mu.Unlock()
	if !isOpen {
		return nil, fmt.Errorf("balsa: command %d of the session is not open", serial)
	}
	return s.newRetry(serial, command)
}

// newRetry returns the request for a command that may have had an earlier attempt.
func (s *Session[C, R]) newRetry(serial uint64, command C) (*Request[C, R], error) {
	data, err := s.node.encode(host.SessionHeaderBytes, command)
	if err != nil {
		return nil, retryError(err)
	}
	version := s.node.machine.versionOf(command)
	return &Request[C, R]{session: s, serial: serial, version: version, data: data, uncertain: true}, nil
}

// Release declares that the result of a command is no longer wanted. If the command has not been applied by the time
// the session's next command is, it never will be.
func (s *Session[C, R]) Release(serial uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if serial < s.lowest || serial-s.lowest >= uint64(len(s.released)) {
		return
	}
	s.released[serial-s.lowest] = true
	n := 0
	for n < len(s.released) && s.released[n] {
		n++
	}
	s.lowest += uint64(n)
	s.released = slices.Delete(s.released, 0, n)
}

// Request is a command with its serial number in a session, which makes retries idempotent. It is not safe for
// concurrent use.
type Request[C, R any] struct {
	session *Session[C, R]
	serial  uint64
	// data has space for the host's header, followed by the command. The first attempt proposes it without a copy.
	data      []byte
	version   int // of the command: see VersionedStateMachine
	tried     bool
	uncertain bool // an attempt had an unknown outcome, so the command may have been applied

	done   bool
	result Result[R]
	err    error // ErrResultUnavailable, or nil
}

// Serial returns the command's serial number, for Session.Retry.
func (t *Request[C, R]) Serial() uint64 { return t.serial }

// Release abandons the command: see Session.Release. It is not needed once the request has a result.
func (t *Request[C, R]) Release() { t.session.Release(t.serial) }

// Propose replicates the command, and returns its result. It retries across leader changes and network failures until
// ctx ends. It can be called again after any error and, after Session.Retry, on another member. The command is applied
// at most once, and from then on every call returns its result.
//
// Retryable says whether to call it again. An error wraps at most one of:
//
//   - ErrNotCommitted: no attempt has taken effect, or ever will.
//   - ErrUnknownOutcome: an attempt may have taken effect, or may still do so.
//   - ErrResultUnavailable: the command was applied, at Result.Index, but its result is lost. A retry also fails with
//     it if the result does not survive encoding (see Codec): it never returns another value.
//
// It wraps none of them if a retry is rejected as every later one would be, as with ErrTooLarge.
func (t *Request[C, R]) Propose(ctx context.Context) (Result[R], error) {
	result, err := t.propose(ctx)
	return result, markIdempotent(err)
}

func (t *Request[C, R]) propose(ctx context.Context) (Result[R], error) {
	for !t.done {
		err := t.try(ctx)
		t.uncertain = t.uncertain || errors.Is(err, ErrUnknownOutcome)
		switch {
		case err == nil:
		// This member caught up from a snapshot, so the attempt's outcome is unknown. The next attempt finds it out.
		case errors.Is(err, host.ErrSkipped):
		case t.uncertain:
			return Result[R]{}, retryError(err)
		default:
			return Result[R]{}, err
		}
	}
	return t.result, t.err
}

// try proposes the command once. If it returns nil, the request is done.
func (t *Request[C, R]) try(ctx context.Context) error {
	n, w := t.session.node, &waiter[R]{}
	if err := n.mayPropose(ctx, t.version); err != nil {
		return err
	}
	w.Owner, w.Data = w, t.data
	if t.tried {
		// The log may still reference the buffer of an earlier attempt.
		w.Data = slices.Clone(t.data)
	}
	t.tried = true
	w.InSession(host.SessionCommand{Session: t.session.id, Serial: t.serial, Wanted: t.session.wanted()})
	index, err := n.propose(ctx, &w.Proposal)
	switch {
	case errors.Is(err, ErrResultUnavailable):
		t.err = err
		if cause := n.machine.lastStoreErr.Load(); cause != nil {
			t.err = errorf("%w; the latest result that could not be stored: %v", err, *cause)
		}
	case err != nil:
		return err
	}
	t.done, t.data, t.result = true, nil, Result[R]{Value: w.value, Index: index}
	if b, kept, duplicate := w.Answer(); duplicate && kept {
		// The value may alias its bytes. Without the copy, a caller that changes it changes the session table.
		if t.result.Value, err = n.machine.results.Decode(append([]byte{}, b...)); err != nil {
			t.err = errorf("%w: it cannot be decoded: %w", ErrResultUnavailable, err)
		}
	}
	t.Release()
	return nil
}

// wanted returns the lowest serial whose result is still needed.
func (s *Session[C, R]) wanted() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lowest
}
