package host

import (
	"errors"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// Order is a sequence of one caller's proposals, which take effect in order. A proposal takes effect only if all before
// it have.
//
// Within a term the core preserves the order: it forwards proposals to that term's leader in order, and a leader that
// rejects one rejects all after it. Across terms it does not: proposals that a leader has lost are retried, and would
// follow newer ones. So while the outcome of some proposals is unknown, later ones are submitted only in the same term:
// see deferOutOfOrder.
//
// A proposal that fails breaks the sequence. Later ones that may be in a log continue, because they take effect only if
// it has. The others fail, and no more are accepted.
//
// An Order belongs to one group. The zero Order is ready to use.
type Order struct {
	// Guarded by Group.mu. A proposal's position is its number in the sequence, from 1.
	last      uint64    // the last position that was assigned
	submitted uint64    // the last position that was submitted to the core
	term      raft.Term // the term in which it was submitted
	committed uint64    // the last position that is committed
	broken    uint64    // the first position that has failed; zero if none has
	err       error     // its error

	// Owned by the shard.
	held  uint64 // the highest position that was ever held
	ready uint64 // scratch for deferOutOfOrder
	pass  uint64 // the call of deferOutOfOrder that set ready
}

// ProposeInOrder is Propose for the next proposal of a sequence. It must not be called concurrently for one Order.
//
// If the group is overloaded, it calls wait, and retries if that reports true. Any error breaks the sequence.
func (g *Group) ProposeInOrder(o *Order, p *Proposal, wait func() bool) error {
	p.order = o
	err := g.Propose(p)
	for errors.Is(err, ErrOverloaded) && wait() {
		err = g.Propose(p)
	}
	if err != nil {
		g.BreakOrder(o, err)
	}
	return err
}

// BreakOrder breaks a sequence after the proposals made so far, because the next one failed before it was proposed.
func (g *Group) BreakOrder(o *Order, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.breakOrder(o, o.last+1, err)
}

// failure returns the error for the proposals after the one that has failed.
func (o *Order) failure() error {
	return Outcome(ErrNotCommitted, errorf("an earlier command in the pipeline has failed: %w", o.err))
}

// assignPosition gives a new proposal its position in its sequence. Called with mu held.
func (p *Proposal) assignPosition() error {
	o := p.order
	if o == nil {
		return nil
	}
	if o.broken != 0 {
		return o.failure()
	}
	o.last++
	p.position = o.last
	return nil
}

// markSubmitted records that the core received the proposal in this term. Called with mu held.
func (p *Proposal) markSubmitted(t raft.Term) {
	p.term = t
	if p.order != nil {
		p.order.submitted, p.order.term = p.position, t
	}
}

// markCommitted records that the proposal's entry is committed. Called with mu held.
func (p *Proposal) markCommitted() {
	if p != nil && p.order != nil {
		p.order.committed = p.position
	}
}

// breakOrder records that the proposal at a position has failed. Called with mu held.
func (g *Group) breakOrder(o *Order, position uint64, err error) {
	if o.broken != 0 && o.broken < position {
		return
	}
	o.broken, o.err = position, err
	for _, id := range slices.Sorted(maps.Keys(g.waiting)) {
		if p := g.waiting[id]; p != nil && p.order == o {
			g.failIfOrderBroken(p)
		}
	}
}

// failIfOrderBroken fails a proposal that is in no log, if an earlier one of its Order has failed. It reports whether
// it did. Called with mu held.
func (g *Group) failIfOrderBroken(p *Proposal) bool {
	o := p.order
	if o.broken == 0 || p.position < o.broken || p.term != 0 {
		return false
	}
	g.finish(p, 0, o.failure())
	return true
}
