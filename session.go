package balsa

import (
	"context"

	"github.com/balsa-raft/balsa/internal/node"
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
type Session[C, R any] node.Session[C, R]

func (s *Session[C, R]) internal() *node.Session[C, R] { return (*node.Session[C, R])(s) }

// SessionState is what another process needs to continue a session: see Node.ResumeSession.
type SessionState struct {
	ID Index // as from Node.RegisterSession
	// Next is the serial of the next command. The commands from Wanted up to Next are open: they may have no outcome
	// yet.
	Wanted, Next uint64
}

// NewSession registers a session on all members. It has the latency and the errors of Propose.
func (n *Node[C, R]) NewSession(ctx context.Context) (*Session[C, R], error) {
	session, err := n.internal().NewSession(ctx)
	return (*Session[C, R])(session), err
}

// ResumeSession continues a session of another process, or from before a restart. Some of its commands may still be
// open. Call Retry for those whose outcome matters, and Release for the others.
func (n *Node[C, R]) ResumeSession(s SessionState) (*Session[C, R], error) {
	session, err := n.internal().ResumeSession(node.SessionState(s))
	return (*Session[C, R])(session), err
}

// State returns what ResumeSession needs. It is valid until the session's next command starts or completes.
func (s *Session[C, R]) State() SessionState { return SessionState(s.internal().State()) }

// End deletes the session on all members. Its commands that have no outcome by then never get one. It is safe to retry.
func (s *Session[C, R]) End(ctx context.Context) error { return s.internal().End(ctx) }

// Propose replicates a command of the session, like Node.Propose. It retries attempts with an unknown outcome until ctx
// ends. After ErrUnknownOutcome the outcome can no longer be determined: to be able to retry then, use a Request.
func (s *Session[C, R]) Propose(ctx context.Context, command C) (Result[R], error) {
	result, err := s.internal().Propose(ctx, command)
	return Result[R](result), err
}

// NewRequest assigns the next serial number to a command, without proposing it. It fails with ErrOverloaded if the
// oldest open command is 1,024 serials back: complete or release that one first.
func (s *Session[C, R]) NewRequest(command C) (*Request[C, R], error) {
	request, err := s.internal().NewRequest(command)
	return (*Request[C, R])(request), err
}

// Retry returns a request for an open command of a resumed session. command must be the one that had this serial: if
// that was applied, any other is not, and gets its result.
func (s *Session[C, R]) Retry(serial uint64, command C) (*Request[C, R], error) {
	request, err := s.internal().Retry(serial, command)
	return (*Request[C, R])(request), err
}

// Release declares that the result of a command is no longer wanted. If the command has not been applied by the time
// the session's next command is, it never will be.
func (s *Session[C, R]) Release(serial uint64) { s.internal().Release(serial) }

// Request is a command with its serial number in a session, which makes retries idempotent. It is not safe for
// concurrent use.
type Request[C, R any] node.Request[C, R]

func (t *Request[C, R]) internal() *node.Request[C, R] { return (*node.Request[C, R])(t) }

// Serial returns the command's serial number, for Session.Retry.
func (t *Request[C, R]) Serial() uint64 { return t.internal().Serial() }

// Release abandons the command: see Session.Release. It is not needed once the request has a result.
func (t *Request[C, R]) Release() { t.internal().Release() }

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
	result, err := t.internal().Propose(ctx)
	return Result[R](result), err
}

// RequestID identifies a command of a remote client: see Node.ProposeOnce. The client chooses it, and sends the same
// one with every attempt.
type RequestID struct {
	Session Index  // from Node.RegisterSession
	Serial  uint64 // 1 for the session's first command, and higher for each new one
	// Oldest is the lowest serial for which the client still waits, at most 1,023 below Serial. Commands with lower
	// serials are rejected from now on, and their results are dropped. Zero means Serial, which is right for a client
	// that sends one command at a time.
	Oldest uint64
}

// RegisterSession registers a session for a remote client, and returns its ID for RequestID.Session. The ID is valid on
// every member of this Node's group. It is safe to retry: a session whose ID was lost is eventually evicted.
//
// The ID is a random number below 2^53, and not a position in the log. So any cluster or group without this
// registration, such as one that was restored from an older backup, rejects the ID with ErrSessionExpired.
func (n *Node[C, R]) RegisterSession(ctx context.Context) (Index, error) {
	return n.internal().RegisterSession(ctx)
}

// EndSession deletes a session on all members, and frees its results. Its commands that have no outcome by then never
// get one. It is safe to retry.
func (n *Node[C, R]) EndSession(ctx context.Context, id Index) error {
	return n.internal().EndSession(ctx, id)
}

// ProposeOnce replicates a remote client's command exactly once, and returns its result. Every call with the same ID
// returns the result of the first one that was applied, on any member, and also if the calls are concurrent. So a
// client must never use an ID for a second command.
//
//	result, err := node.ProposeOnce(ctx, request.ID, request.Command)
//	if balsa.Retryable(err) {
//		// The client sends the same request again, to any member.
//	}
//
// No error wraps ErrNotCommitted, because this member cannot know what became of the client's earlier attempts.
func (n *Node[C, R]) ProposeOnce(ctx context.Context, id RequestID, command C) (Result[R], error) {
	result, err := n.internal().ProposeOnce(ctx, node.RequestID(id), command)
	return Result[R](result), err
}
