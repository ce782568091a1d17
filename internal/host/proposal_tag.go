package host

import (
	"context"

	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
	"github.com/balsa-raft/balsa/raft"
)

// expectTag makes the applier find p by its tag. Called with mu held.
func (g *Group) expectTag(p *Proposal) {
	if g.tagged == nil {
		g.tagged = map[proposaltag.Tag]*Proposal{}
	}
	g.tagged[*p.Tag] = p
}

// Await waits until the command that another member proposes with p.Tag is applied here. It proposes nothing. It calls
// delegate, which must not block, once this member expects the tag. Only the other member can know that the command was
// lost, so each error is an unknown outcome.
func (g *Group) Await(ctx context.Context, p *Proposal, delegate func()) (raft.Index, error) {
	p.isDelegated, p.done = true, make(chan struct{})
	g.mu.Lock()
	g.expectTag(p)
	g.mu.Unlock()
	delegate() // not earlier, or the applier could miss the tag
	select {
	case <-p.done:
	case <-ctx.Done():
	case <-g.halted:
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.finish(p, 0, ErrUnknownOutcome)
	return p.index, p.err
}
