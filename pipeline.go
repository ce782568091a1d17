package balsa

import (
	"context"

	"github.com/balsa-raft/balsa/internal/node"
)

// Pipeline proposes commands asynchronously and in order, without a goroutine for each one in flight. They take effect
// in the order of the calls of Propose, each at most once, and each only if all before it have. That holds across
// leader changes, rejections and cancellations.
//
//	pipeline := node.Pipeline()
//	first := pipeline.Propose(ctx, a)
//	second := pipeline.Propose(ctx, b) // at once
//	result, err := first.Wait(ctx)
//
// The node retries, in order, what a leader change has lost. The first command that fails breaks the pipeline: commands
// that are proposed after that have no effect, and fail with ErrNotCommitted. Later commands that were already in
// flight may still succeed. If one does, all before it have taken effect, including those with an unknown outcome.
//
// To continue after an error, create a new pipeline. There is no order between pipelines, or between a pipeline and
// Node.Propose.
//
// Propose must not be called concurrently. A Pipeline need not be closed.
type Pipeline[C, R any] node.Pipeline[C, R]

func (p *Pipeline[C, R]) internal() *node.Pipeline[C, R] { return (*node.Pipeline[C, R])(p) }

// Pipeline returns a new, empty pipeline.
func (n *Node[C, R]) Pipeline() *Pipeline[C, R] { return (*Pipeline[C, R])(n.internal().Pipeline()) }

// Propose starts to replicate a command. It applies backpressure: while the pipeline has 1,024 commands or 4 MiB in
// flight, or this member is at Config.PendingBytesMax, it waits for older commands to complete. ctx bounds only that
// wait. If the command is rejected, because ctx has ended or for another reason, the returned Future is already done.
func (p *Pipeline[C, R]) Propose(ctx context.Context, command C) *Future[R] {
	return (*Future[R])(p.internal().Propose(ctx, command))
}

// Future is the eventual outcome of a command in a Pipeline. It is safe for concurrent use.
type Future[R any] node.Future[R]

func (p *Future[R]) internal() *node.Future[R] { return (*node.Future[R])(p) }

// Done returns a channel that is closed once the command has an outcome. Wait then returns at once.
func (p *Future[R]) Done() <-chan struct{} { return p.internal().Done() }

// Wait returns the command's outcome, as Node.Propose does: a result, or an error that wraps ErrNotCommitted or
// ErrUnknownOutcome. If ctx ends first, the command is abandoned, and later calls return that outcome too. Commands may
// share a context.
func (p *Future[R]) Wait(ctx context.Context) (Result[R], error) {
	result, err := p.internal().Wait(ctx)
	return Result[R](result), err
}
