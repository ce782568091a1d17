package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/balsa-raft/balsa/internal/host"
)

type Session[C, R any] struct {
	node *Node[C, R]
	id   Index

	mu     sync.Mutex
	lowest uint64 // the lowest serial whose result is still needed
	// released[i] is set once the result of serial lowest+i is no longer needed. released[0], if present, is false.
	released []bool
}

type SessionState struct {
	ID           Index
	Wanted, Next uint64
}

func (n *Node[C, R]) NewSession(ctx context.Context) (*Session[C, R], error) {
	id, err := n.RegisterSession(ctx)
	if err != nil {
		return nil, err
	}
	return &Session[C, R]{node: n, id: id, lowest: 1}, nil
}

func (n *Node[C, R]) ResumeSession(s SessionState) (*Session[C, R], error) {
	if s.ID == 0 || s.Wanted == 0 || s.Next < s.Wanted || s.Next-s.Wanted > openMax {
		return nil, fmt.Errorf("balsa: invalid session state %+v", s)
	}
	return &Session[C, R]{node: n, id: s.ID, lowest: s.Wanted, released: make([]bool, s.Next-s.Wanted)}, nil
}

func (s *Session[C, R]) State() SessionState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return SessionState{ID: s.id, Wanted: s.lowest, Next: s.lowest + uint64(len(s.released))}
}

func (s *Session[C, R]) End(ctx context.Context) error { return s.node.EndSession(ctx, s.id) }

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
			"release it first", host.ErrNotCommitted, host.ErrOverloaded, s.lowest, s.lowest+openMax)
	}
	s.released = append(s.released, false)
	return &Request[C, R]{
		session: s, serial: s.lowest + uint64(len(s.released)) - 1, version: version, data: data,
	}, nil
}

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

func (t *Request[C, R]) Serial() uint64 { return t.serial }

func (t *Request[C, R]) Release() { t.session.Release(t.serial) }

func (t *Request[C, R]) Propose(ctx context.Context) (Result[R], error) {
	result, err := t.propose(ctx)
	return result, markIdempotent(err)
}

func (t *Request[C, R]) propose(ctx context.Context) (Result[R], error) {
	for !t.done {
		err := t.try(ctx)
		t.uncertain = t.uncertain || errors.Is(err, host.ErrUnknownOutcome)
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
	case errors.Is(err, host.ErrResultUnavailable):
		t.err = err
		if cause := n.machine.lastStoreErr.Load(); cause != nil {
			t.err = errorf("%w; the latest result that could not be stored: %v", err, *cause)
		}
	case err != nil:
		return err
	}
	t.done, t.data, t.result = true, nil, Result[R]{Value: w.value, Index: index}
	if b, kept, duplicate := w.Response(); duplicate && kept {
		// The value may alias its bytes. Without the copy, a caller that changes it changes the session table.
		if t.result.Value, err = n.machine.Results.Decode(append([]byte{}, b...)); err != nil {
			t.err = errorf("%w: it cannot be decoded: %w", host.ErrResultUnavailable, err)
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
