package balsa

import (
	"bytes"
	"context"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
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
	data, err := n.encode(host.HeaderBytes, command)
	if err == nil {
		err = n.mayPropose(ctx, n.machine.versionOf(command))
	}
	if err != nil {
		return Result[R]{}, err
	}
	w := &waiter[R]{ctx: ctx}
	w.Owner, w.Data = w, data
	index, err := n.propose(ctx, &w.Proposal)
	if err != nil {
		return Result[R]{}, err
	}
	return Result[R]{Value: w.value, Index: index}, nil
}

// noHeader is the zeroed space that encode reserves before a command.
var noHeader [host.SessionHeaderBytes]byte

// encode returns the encoded command after headerBytes zero bytes.
func (n *Node[C, R]) encode(headerBytes int, command C) ([]byte, error) {
	data, err := n.commands.Encode(headerBytes, func(b []byte) ([]byte, error) {
		return n.machine.codec.Append(b, command)
	})
	if err != nil {
		return nil, errorf("%w: %w: %w", ErrNotCommitted, errUnencodable, err)
	}
	if len(data) < headerBytes || !bytes.Equal(data[:headerBytes], noHeader[:headerBytes]) {
		return nil, errorf("%w: %w: Codec.Append must append to the bytes that it is given",
			ErrNotCommitted, errUnencodable)
	}
	return data, nil
}

// propose submits a proposal and waits for its outcome.
func (n *Node[C, R]) propose(ctx context.Context, p *host.Proposal) (Index, error) {
	if err := ctx.Err(); err != nil {
		return 0, withLeadershipLoss(ctx, errorf("%w: %w", ErrNotCommitted, err))
	}
	p.LeaderTerm = n.leaderTerm(ctx)
	use := proposaltag.Of(ctx)
	p.Tag = use.Tag
	if use.Delegate != nil {
		index, err := n.group.Await(ctx, p, use.Delegate)
		return index, withLeadershipLoss(ctx, err)
	}
	index, err := n.group.Do(ctx, p)
	return index, withLeadershipLoss(ctx, err)
}

// waiter is a caller of Propose on this member.
type waiter[R any] struct {
	host.Proposal
	value   R
	replied bool
	reply   func(R)         // the callback passed to NewEntry
	ctx     context.Context // from Node.Propose; nil in a session, whose replies must be equal on all members
}
