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
// Within a term the core keeps the order itself: it forwards proposals to that term's leader in order, and a leader
// that rejects one rejects all after it. Across terms it does not: what a leader has lost is proposed again, and would
// come after newer proposals. So while the outcome of some proposals is unknown, the core gets later ones only in the
// same term: see apart.
//
// A proposal that fails breaks the sequence. Later ones that may be in a log continue, because they take effect only if
// it has. The others fail, and no more are accepted.
//
// An Order belongs to one group. The zero Order is ready to use.
type Order struct {
	// Guarded by Group.mu. A proposal's position is its number in the sequence, from 1.
	last     uint64    // the last that was handed in
	given    uint64    // up to here the core was given them
	term     raft.Term // in which it was given the last of these
	executed uint64    // up to here they are committed
	broken   uint64    // the first that has ended with an error; zero while none has
	err      error     // that error

	// Owned by the shard.
	held  uint64 // the highest position that was ever held
	ready uint64 // scratch of apart
	pass  uint64 // the call of apart that has set ready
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

// BreakOrder breaks a row after the proposals that were handed in: the next one has failed before it could be.
func (g *Group) BreakOrder(o *Order, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.breakOrder(o, o.last+1, err)
}

// failure is how the proposals end after the one that has failed.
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
	p.place = o.last
	return nil
}

// wasGiven records that the core received the proposal in this term. Called with mu held.
func (p *Proposal) wasGiven(t raft.Term) {
	p.term = t
	if p.order != nil {
		p.order.given, p.order.term = p.place, t
	}
}

// isCommitted records that the proposal's entry is committed. Called with mu held.
func (p *Proposal) isCommitted() {
	if p != nil && p.order != nil {
		p.order.executed = p.place
	}
}

// breakOrder records that the proposal at a position has failed. Called with mu held.
func (g *Group) breakOrder(o *Order, place uint64, err error) {
	if o.broken != 0 && o.broken < place {
		return
	}
	o.broken, o.err = place, err
	for _, id := range slices.Sorted(maps.Keys(g.waiting)) {
		if p := g.waiting[id]; p != nil && p.order == o {
			g.endInBroken(p)
		}
	}
}

// endInBroken ends a proposal that is in no log, if one before it has failed. It reports whether it did. Called with
// mu held.
func (g *Group) endInBroken(p *Proposal) bool {
	o := p.order
	if o.broken == 0 || p.place < o.broken || p.term != 0 {
		return false
	}
	g.finish(p, 0, o.failure())
	return true
}

// holdInOrder is hold for a proposal of a row. Those that were taken back come before what is held of the row.
func (g *Group) holdInOrder(p *Proposal) {
	at := len(g.held)
	if o := p.order; p.place > o.held {
		o.held = p.place
	} else if after := slices.IndexFunc(g.held, func(q *Proposal) bool {
		return q.order == o && q.place > p.place
	}); after >= 0 {
		at = after
	}
	g.held = slices.Insert(g.held, at, p)
	g.ordered++
}

// apart takes those proposals out of held that the core must not be given yet, because one before them in their row
// may still come after them. Called by the shard.
func (g *Group) apart() (wait []*Proposal) {
	if g.ordered == 0 {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.passes++
	g.ordered = 0
	term, refuses := g.raft.Term(), g.raft.Refuses()
	g.held = slices.DeleteFunc(g.held, func(p *Proposal) bool {
		o := p.order
		if o == nil || p.finished {
			return false
		}
		g.ordered++
		if o.pass != g.passes {
			o.pass, o.ready = g.passes, o.given
		}
		//mutant:true 3 pipeline-reordered-across-terms
		if p.place == o.ready+1 && !refuses && (o.term == term || o.executed == o.given) {
			o.ready = p.place
			return false
		}
		wait = append(wait, p)
		return true
	})
	if refuses {
		g.takenBack = true // so that they are checked again once it is known what was rejected
	}
	return wait
}
