package balsa

import (
	"context"

	"github.com/balsa-raft/balsa/internal/node"
)

// Result is the outcome of a command that was applied.
type Result[R any] struct {
	Value R     // what the state machine passed to Entry.Reply
	Index Index // the command's log index
}

// Propose replicates the command, and returns its result once this member has applied it. It works on every member. An
// error wraps either ErrNotCommitted (the command has no effect, now or later: retry it) or ErrUnknownOutcome (it may
// have one: read the state first). Retryable says whether a retry is safe and may succeed.
//
// Give ctx a deadline. Without one, Propose blocks for as long as there is no quorum.
func (n *Node[C, R]) Propose(ctx context.Context, command C) (Result[R], error) {
	result, err := n.internal().Propose(ctx, command)
	return Result[R](result), err
}

// Retryable reports whether a call that has failed with err should be repeated, with a new context, on any member. If
// so, that is safe, and may succeed. A service passes the result on to its client, for example as HTTP status 503.
//
// It is for the errors of Node.ProposeOnce, Node.Propose, Node.Read and sessions. It is false for:
//
//   - nil, and errors that are not Balsa's or a context's;
//   - a request that is invalid, too large, of an unsupported version, or older than RequestID.Oldest;
//   - ErrSessionExpired and ErrResultUnavailable;
//   - ErrUnknownOutcome from Node.Propose, Session.Propose or a Pipeline, whose retry could be applied twice.
func Retryable(err error) bool { return node.Retryable(err) }
