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
// leader follows Nagle's algorithm: while commands are in flight, new ones wait as long as they are fewer than those.
// When the commands in flight are applied, their callers often have the next ones, and all of them go together.
// Followers do the same with the commands that they forward. No command waits beyond the next tick.
type batcher struct {
	forwards []forwarded // from other members; commands that were proposed here wait in Group.held
	commands int         // in them
	bytes    int         // of them
	passed   uint64      // Shard.ticks when something was let through last
}

// forwarded is a message that waits.
type forwarded struct {
	from    raft.NodeID
	message raft.ForwardProposals
}

// gatherBytesMax bounds the delayed commands, with an overhead for each. A batch of this size is worth its own fsync.
const gatherBytesMax = 1 << 20

func (q *batcher) put(from raft.NodeID, m raft.ForwardProposals) {
	q.forwards = append(q.forwards, forwarded{from: from, message: m})
	q.commands += len(m.Commands)
	q.bytes += proposalOverhead // else messages without commands could fill the memory
	for _, c := range m.Commands {
		q.bytes += len(c) + proposalOverhead
	}
}

// isBatching reports whether commands are to wait. Called by the shard.
func (g *shardSide) isBatching() bool {
	q := &g.batcher
	n := len(g.held) + q.commands
	return q.passed == g.host.shard.ticks && g.heldBytes+q.bytes < gatherBytesMax && n < g.inFlight()
}

// inFlight returns how many commands are on their way to the state machine here: on a leader all, on other members
// those that were proposed here.
func (g *shardSide) inFlight() int {
	if g.raft.Leader() == g.host.config.ID {
		return g.raft.UnderWay()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.waiting) - len(g.held)
}

// proposeBatch gives the core all commands that wait here, unless they are to wait for more. Called by the shard.
func (g *shardSide) proposeBatch() {
	q := &g.batcher
	if len(g.held)+len(q.forwards) == 0 {
		q.passed = g.host.shard.ticks
		return
	}
	if g.isBatching() {
		return
	}
	q.passed = g.host.shard.ticks
	g.limitUncommitted()
	for _, f := range q.forwards {
		g.host.shard.deliver(g.Group, f.from, f.message)
	}
	clear(q.forwards)
	q.forwards, q.commands, q.bytes = q.forwards[:0], 0, 0
	g.proposeHeld()
}

// drainApplyMax bounds how long a drain waits for the state machine, whose restore or replay may take minutes.
const drainApplyMax = 500 * time.Millisecond

// drain is a wait until all proposals of a group have ended.
type drain struct {
	ending
	ticks    int
	applying time.Duration // how long committed entries have waited for the state machine
}

// Drain rejects new proposals, and waits for the pending ones to complete: at most an election timeout, and for the
// state machine at most drainApplyMax. Unless it times out, closing the host afterwards leaves no caller with an
// avoidable unknown outcome.
//
// From now on the member declines leadership transfers. If it is a candidate already, Drain also waits for the
// election: if it stopped after the others had voted, they would have no leader for an election timeout.
func (g *Group) Drain() { <-g.beginDrain().done }

func (g *Group) beginDrain() *drain {
	g.mu.Lock()
	g.draining = true
	g.mu.Unlock()
	d := &drain{ending: newEnding()}
	g.wait(d)
	return d
}

// begin does nothing: the same step calls followDrains.
func (d *drain) begin(*Group) {}

// tick ends the wait at the timeout. Drain does not report that.
func (d *drain) tick(g *Group) {
	if g.onShard.applied < g.onShard.raft.Status().CommitIndex {
		d.applying += g.host.config.Tick
	}
	if d.ticks++; d.ticks >= g.onShard.raft.ElectionTicks() || d.applying >= drainApplyMax {
		d.end(nil)
	}
}

// followDrains ends the drains if all proposals have ended. Called by the shard.
func (g *shardSide) followDrains() {
	for d := range waitersOf[*drain](g.Group) {
		g.mu.Lock()
		drained := g.pendingBytes == 0
		g.mu.Unlock()
		if drained && g.raft.Status().Role != raft.Candidate {
			d.end(nil)
		}
	}
}

// declines reports whether m asks a member that is stopping to take over. The leader then tries another voter.
func (g *Group) declines(m raft.Message) bool {
	if _, ok := m.(raft.TimeoutNow); !ok {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.draining
}

// ErrNotLeader rejects a proposal whose LeaderTerm is over.
var ErrNotLeader = errors.New("this member is no longer the leader")

// rejectDeposed ends the held proposals that must not reach another leader, or this one in another term. Those that the
// core has are bound to their term already. Called by the shard.
func (g *shardSide) rejectDeposed() {
	leads, term := g.raft.Leader() == g.host.config.ID, g.raft.Term()
	for i := 0; i < len(g.held) && g.heldFenced; i++ {
		if p := g.held[i]; p.LeaderTerm != 0 && (!leads || p.LeaderTerm != term) {
			g.mu.Lock()
			g.finish(p, 0, errDeposed)
			g.mu.Unlock()
		}
	}
	g.heldFenced = g.heldFenced && leads
}

var errDeposed = errorf("%w: %w", ErrNotCommitted, ErrNotLeader)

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
func (g *shardSide) holdInOrder(p *Proposal) {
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
func (g *shardSide) apart() (wait []*Proposal) {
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
