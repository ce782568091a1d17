package node

import (
	"context"

	"github.com/balsa-raft/balsa/internal/host"
)

type Pipeline[C, R any] struct {
	node     *Node[C, R]
	order    host.Order
	inflight []*Future[R] // oldest first; may include completed commands
	bytes    int          // the total size of inflight
}

// These bound what a pipeline has in flight. A single command may be larger.
const (
	pipelineMax      = 1 << 10
	pipelineBytesMax = 4 << 20
)

func (n *Node[C, R]) Pipeline() *Pipeline[C, R] { return &Pipeline[C, R]{node: n} }

func (p *Pipeline[C, R]) Propose(ctx context.Context, command C) *Future[R] {
	group := p.node.group
	c := &Future[R]{group: group}
	data, err := p.node.encode(host.HeaderBytes, command)
	if err == nil {
		err = p.node.mayPropose(ctx, p.node.machine.versionOf(command))
	}
	if err == nil {
		err = p.waitForSpace(ctx, len(data))
	}
	if err != nil {
		group.BreakOrder(&p.order, err)
		c.rejected = withLeadershipLoss(ctx, err)
		return c
	}
	c.waiter.Owner, c.waiter.Data, c.size = &c.waiter, data, len(data)
	c.waiter.LeaderTerm = p.node.leaderTerm(ctx)
	c.rejected = group.ProposeInOrder(&p.order, &c.waiter.Proposal, func() bool { return p.waitForOldest(ctx) == nil })
	if c.rejected == nil {
		p.inflight, p.bytes = append(p.inflight, c), p.bytes+c.size
	}
	return c
}

// waitForSpace waits until a command of size bytes fits within the in-flight limits.
func (p *Pipeline[C, R]) waitForSpace(ctx context.Context, size int) error {
	if err := ctx.Err(); err != nil {
		return errorf("%w: %w", host.ErrNotCommitted, err)
	}
	for len(p.inflight) > 0 && (len(p.inflight) >= pipelineMax || p.bytes+size > pipelineBytesMax) {
		if err := p.waitForOldest(ctx); err != nil {
			return err
		}
	}
	return nil
}

// waitForOldest waits until the oldest in-flight command has completed. It fails if there is none.
func (p *Pipeline[C, R]) waitForOldest(ctx context.Context) error {
	if len(p.inflight) == 0 {
		return host.ErrOverloaded
	}
	select {
	case <-p.inflight[0].Done():
	case <-ctx.Done():
		return errorf("%w: the pipeline is full: %w", host.ErrNotCommitted, ctx.Err())
	}
	p.bytes -= p.inflight[0].size
	p.inflight[0] = nil // drop the reference; the caller has its own
	p.inflight = p.inflight[1:]
	return nil
}

type Future[R any] struct {
	waiter   waiter[R]
	group    *host.Group
	size     int
	rejected error // set if the command was rejected before it was in flight
}

var alwaysDone = func() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

func (p *Future[R]) Done() <-chan struct{} {
	if p.rejected != nil {
		return alwaysDone
	}
	return p.waiter.Done()
}

func (p *Future[R]) Wait(ctx context.Context) (Result[R], error) {
	if p.rejected != nil {
		return Result[R]{}, p.rejected
	}
	var index Index
	var err error
	select {
	case <-p.waiter.Done():
		index, err = p.group.Outcome(&p.waiter.Proposal)
	case <-ctx.Done():
		if index, err = p.group.Abandon(&p.waiter.Proposal); err != nil {
			err = withLeadershipLoss(ctx, errorf("%w: %w", err, ctx.Err()))
		}
	}
	if err != nil {
		return Result[R]{}, err
	}
	return Result[R]{Value: p.waiter.value, Index: index}, nil
}
