package host

import "slices"

// holdInOrder is hold for a proposal with an Order. A retry is inserted before the later proposals of its sequence.
func (g *shardGroup) holdInOrder(p *Proposal) {
	at := len(g.held)
	if o := p.order; p.position > o.held {
		o.held = p.position
	} else if after := slices.IndexFunc(g.held, func(q *Proposal) bool {
		return q.order == o && q.position > p.position
	}); after >= 0 {
		at = after
	}
	g.held = slices.Insert(g.held, at, p)
	g.ordered++
}

// deferOutOfOrder removes from held, and returns, the proposals that must not be submitted yet, because they could
// overtake an earlier one of their sequence.
func (g *shardGroup) deferOutOfOrder() (deferred []*Proposal) {
	if g.ordered == 0 {
		return nil
	}
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	g.passes++
	g.ordered = 0
	term, rejecting := g.raft.Term(), g.raft.Refuses()
	g.held = slices.DeleteFunc(g.held, func(p *Proposal) bool {
		o := p.order
		if o == nil || p.finished {
			return false
		}
		g.ordered++
		if o.pass != g.passes {
			o.pass, o.ready = g.passes, o.submitted
		}
		isNext := p.position == o.ready+1
		//mutant:false pipeline-reordered-across-terms
		awaitsEarlierTerm := o.term != term && o.committed != o.submitted
		if isNext && !rejecting && !awaitsEarlierTerm {
			o.ready = p.position
			return false
		}
		deferred = append(deferred, p)
		return true
	})
	if rejecting {
		g.retryNow = true // so that they are checked again once it is known what was rejected
	}
	return deferred
}
