package host

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// batcher delays commands so that batches get larger.
//
// A small batch costs nearly as much as a large one: an fsync on each member, and the messages between them. So a
// leader follows Nagle's algorithm: new commands wait as long as there are fewer of them than commands in flight. When
// those are applied, their callers often propose the next ones, and all go into one batch. Followers do the same with
// the commands that they forward. No command waits beyond the next tick.
type batcher struct {
	forwards  []forwarded // from other members; local proposals wait in Group.held
	commands  int         // number of commands in forwards
	bytes     int         // size of forwards
	flushedAt uint64      // Shard.ticks at the last flush
}

// forwarded is a delayed message with forwarded proposals.
type forwarded struct {
	from    raft.NodeID
	message raft.ForwardProposals
}

// batchBytesMax bounds the delayed commands, with an overhead for each. A batch of this size is worth its own fsync.
const batchBytesMax = 1 << 20

func (q *batcher) put(from raft.NodeID, m raft.ForwardProposals) {
	q.forwards = append(q.forwards, forwarded{from: from, message: m})
	q.commands += len(m.Commands)
	q.bytes += proposalOverhead // or messages without commands could exhaust the memory
	for _, c := range m.Commands {
		q.bytes += len(c) + proposalOverhead
	}
}

// isBatching reports whether new commands must wait. Called by the shard.
func (g *shardGroup) isBatching() bool {
	q := &g.batcher
	n := len(g.held) + q.commands
	return q.flushedAt == g.shard.ticks && g.heldBytes+q.bytes < batchBytesMax && n < g.inFlight()
}

// inFlight returns the number of commands that are submitted but not applied: all of them on a leader, and the local
// proposals on other members.
func (g *shardGroup) inFlight() int {
	if g.raft.Leader() == g.host.config.ID {
		return g.raft.UnderWay()
	}
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	return len(g.shared.waiting) - len(g.held)
}

// proposeBatch submits all queued commands to the core, unless they must wait for more. Called by the shard.
func (g *shardGroup) proposeBatch() {
	q := &g.batcher
	if len(g.held)+len(q.forwards) == 0 {
		q.flushedAt = g.shard.ticks
		return
	}
	if g.isBatching() {
		return
	}
	q.flushedAt = g.shard.ticks
	g.limitUncommitted()
	for _, f := range q.forwards {
		g.shard.deliver(g, f.from, f.message)
	}
	clear(q.forwards)
	q.forwards, q.commands, q.bytes = q.forwards[:0], 0, 0
	g.proposeHeld()
}

// drainApplyMax bounds how long a drain waits for the state machine, whose restore or replay may take minutes.
const drainApplyMax = 500 * time.Millisecond

// drain is a waiter that completes when the group has no pending proposals.
type drain struct {
	future
	ticks    int
	applying time.Duration // how long committed entries have waited for the state machine
}

// Drain rejects new proposals, and waits for the pending ones to complete: at most an election timeout, and for the
// state machine at most drainApplyMax. Unless it times out, closing the host afterwards leaves no caller with an
// avoidable unknown outcome.
//
// From now on the member declines leadership transfers. If it is a candidate already, Drain also waits for the
// election: if it stopped after the others had voted, they would have no leader for an election timeout.
func (g *Group) Drain() { <-g.startDrain().done }

func (g *Group) startDrain() *drain {
	g.mu.Lock()
	g.draining = true
	g.mu.Unlock()
	d := &drain{future: newFuture()}
	g.wait(d)
	return d
}

// start does nothing: the same step calls completeDrains.
func (d *drain) start(*shardGroup) {}

// tick completes the drain at the timeout. Drain does not report that.
func (d *drain) tick(g *shardGroup) {
	if g.applied < g.raft.Status().CommitIndex {
		d.applying += g.host.config.Tick
	}
	d.ticks++
	if d.ticks >= g.raft.ElectionTicks() || d.applying >= drainApplyMax {
		d.complete(nil)
	}
}

// completeDrains completes the drains if no proposal is pending. Called by the shard.
func (g *shardGroup) completeDrains() {
	for d := range waitersOf[*drain](g) {
		g.shared.mu.Lock()
		drained := g.shared.pendingBytes == 0
		g.shared.mu.Unlock()
		if drained && g.raft.Status().Role != raft.Candidate {
			d.complete(nil)
		}
	}
}

// declines reports whether m is a leadership transfer to a draining member. The leader then tries another voter.
func (g *shardGroup) declines(m raft.Message) bool {
	if _, ok := m.(raft.TimeoutNow); !ok {
		return false
	}
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	return g.shared.draining
}

// ErrNotLeader rejects a proposal whose LeaderTerm is over.
var ErrNotLeader = errors.New("this member is no longer the leader")

// rejectDeposed fails the held proposals that must not reach another leader, or this one in another term. Submitted
// proposals are already bound to their term. Called by the shard.
func (g *shardGroup) rejectDeposed() {
	leads, term := g.raft.Leader() == g.host.config.ID, g.raft.Term()
	for i := 0; i < len(g.held) && g.heldFenced; i++ {
		p := g.held[i]
		leadsItsTerm := leads && p.LeaderTerm == term
		if p.LeaderTerm != 0 && !leadsItsTerm {
			g.shared.mu.Lock()
			g.shared.finish(p, 0, errDeposed)
			g.shared.mu.Unlock()
		}
	}
	g.heldFenced = g.heldFenced && leads
}

var errDeposed = errorf("%w: %w", ErrNotCommitted, ErrNotLeader)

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
// overtake an earlier one of their sequence. Called by the shard.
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
