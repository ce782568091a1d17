package node

import (
	"bytes"
	"context"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
)

type Result[R any] struct {
	Value R
	Index Index
}

func (n *Node[C, R]) Propose(ctx context.Context, command C) (Result[R], error) {
	return n.ProposeTagged(ctx, command, nil)
}

// ProposeTagged is Propose for a command that another member awaits by its tag. A nil tag means that none does.
func (n *Node[C, R]) ProposeTagged(ctx context.Context, command C, tag *proposaltag.Tag) (Result[R], error) {
	data, err := n.encode(host.HeaderBytes, command)
	if err == nil {
		err = n.mayPropose(ctx, n.machine.versionOf(command))
	}
	if err != nil {
		return Result[R]{}, err
	}
	w := &waiter[R]{ctx: ctx}
	w.Owner, w.Data, w.Tag = w, data, tag
	index, err := n.propose(ctx, &w.Proposal)
	if err != nil {
		return Result[R]{}, err
	}
	return Result[R]{Value: w.value, Index: index}, nil
}

// Await returns the result of the command that another member proposes with the tag, once this member has applied it.
// It calls delegate, which has that member propose and must not block, once it expects the tag. If ctx has ended, it
// does not.
func (n *Node[C, R]) Await(ctx context.Context, tag *proposaltag.Tag, delegate func()) (Result[R], error) {
	if err := ctx.Err(); err != nil {
		return Result[R]{}, errorf("%w: %w", host.ErrNotCommitted, err)
	}
	w := &waiter[R]{ctx: ctx}
	w.Owner, w.Tag = w, tag
	index, err := n.group.Await(ctx, &w.Proposal, delegate)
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
		return n.machine.Commands.Append(b, command)
	})
	if err != nil {
		return nil, errorf("%w: %w: %w", host.ErrNotCommitted, errUnencodable, err)
	}
	if len(data) < headerBytes || !bytes.Equal(data[:headerBytes], noHeader[:headerBytes]) {
		return nil, errorf("%w: %w: Codec.Append must append to the bytes that it is given",
			host.ErrNotCommitted, errUnencodable)
	}
	return data, nil
}

// propose submits a proposal and waits for its outcome.
func (n *Node[C, R]) propose(ctx context.Context, p *host.Proposal) (Index, error) {
	if err := ctx.Err(); err != nil {
		return 0, withLeadershipLoss(ctx, errorf("%w: %w", host.ErrNotCommitted, err))
	}
	p.LeaderTerm = n.leaderTerm(ctx)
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
