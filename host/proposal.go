package host

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/host/internal/session"
	"github.com/balsa-raft/balsa/raft"
)

// HeaderBytes is how much space a proposal's Data leaves at its front. The host writes there which member proposed
// it, and under which number:
//
//	origin u64 | id u64 | command
//
// The origin is drawn anew at every start of a member, so that a number is never taken for one of an earlier
// start. It is never zero: see session_entry.go.
const HeaderBytes = 16

// Proposal is a command on its way through the log, and the handle on which its caller waits. Use it once.
//
// Group.mu guards how far it is:
//
//	held       term is zero. It waits in Group.held, or is on its way there. It has certainly not taken effect.
//	given      term is set. The core was given it in that term: it may take effect.
//	executing  It is not in Group.waiting any more: its entry is committed, and the applier has it.
//	finished   It has its outcome.
//
// giveBatch, proposalOf and finish lead from each state to the next one, takeBack from given to held. It can be
// finished in any state, because its caller may leave.
type Proposal struct {
	// Data is HeaderBytes of reserved space, and then the command. It belongs to the host from Propose on.
	Data []byte
	// Owner is for the caller's Machine. The host does not look at it.
	Owner any
	// LeaderTerm, if set, rejects the proposal unless this member appends it as the leader of that term.
	LeaderTerm raft.Term

	session *sessionProposal // nil if it does not concern sessions
	order   *Order           // nil if it may take effect before or after any other

	done   chan struct{} // closed with the outcome; or, if pooled, given a token
	pooled bool          // done is used again: see Do

	// Guarded by Group.mu.
	id       uint64
	place    uint64 // in order
	term     raft.Term
	finished bool
	index    raft.Index
	err      error
}

// proposalOverhead is about what a proposal occupies besides its data. If it did not count, empty commands could
// fill the memory and stay within the limit.
const proposalOverhead = 256

// size is about what the proposal occupies while it waits.
func (p *Proposal) size() int { return len(p.Data) + proposalOverhead }

// Propose hands in a proposal. If it returns no error, Outcome has the outcome once the proposal is Done. A caller
// that does not wait so long calls Abandon.
func (g *Group) Propose(p *Proposal) error {
	mark, header := 0, HeaderBytes
	if p.session != nil {
		mark, header = session.MarkBytes, SessionHeaderBytes
	}
	if n := len(p.Data) - header; n > g.host.config.CommandBytesMax {
		g.countRejected()
		return errorf("%w: %w: %d bytes, the limit is %d",
			ErrNotCommitted, ErrTooLarge, n, g.host.config.CommandBytesMax)
	}
	first, alone, err := g.register(p, p.Data[mark:])
	if err != nil {
		g.countRejected()
		return err
	}
	if !first {
		return nil // the shard takes it together with the first
	}
	g.host.shard.inbox.EnqueueNoWake(input{group: g, kind: inputProposed})
	switch {
	case g.host.writer.busy.Load(): // the command would wait for the disk anyway, and the writer will wake the shard
	case g.host.applier.ending.Load(): // the applier will wake the shard
	default:
		g.host.shard.wake(alone)
	}
	return nil
}

// register gives a proposal its id, writes its header, and lets it wait here. It reports whether it is the first that
// the shard has not taken yet, and whether no other proposal waits here.
func (g *Group) register(p *Proposal, header []byte) (first, alone bool, err error) {
	if p.pooled {
		p.done = g.host.pools.signal()
	} else {
		p.done = make(chan struct{})
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.admit(p); err != nil {
		return false, false, err
	}
	g.lastID++
	p.id = g.lastID
	binary.LittleEndian.PutUint64(header, g.origin)
	binary.LittleEndian.PutUint64(header[8:], p.id)
	g.waiting[p.id] = p
	g.proposed = append(g.proposed, p)
	g.pendingBytes += p.size()
	g.host.pending.add(p.size())
	if g.host.config.Meter != nil {
		g.gatherBegins(p)
	}
	return len(g.proposed) == 1, len(g.waiting) == 1, nil
}

// admit returns why the group cannot take a proposal now, or nil. Called with mu held.
func (g *Group) admit(p *Proposal) error {
	switch waits := g.pendingBytes; {
	case g.stopped != nil:
		return errorf("%w: %w", ErrNotCommitted, g.stopped)
	case g.draining:
		return errorf("%w: %w", ErrNotCommitted, ErrClosed)
	case waits > 0 && waits+p.size() > g.host.config.PendingBytesMax:
		return errorf("%w: %w: %d bytes of proposals are pending on this member, the limit is %d",
			ErrNotCommitted, ErrOverloaded, waits, g.host.config.PendingBytesMax)
	case !g.host.pending.allows(waits, p.size()):
		return errorf("%w: %w: %d bytes of proposals are pending in this group, and %d in all groups "+
			"together, the limit is %d",
			ErrNotCommitted, ErrOverloaded, waits, g.host.pending.used.Load(), g.host.pending.max)
	}
	return p.assignPosition()
}

// Done is closed when the outcome is known.
func (p *Proposal) Done() <-chan struct{} { return p.done }

// Outcome returns, for a proposal that is Done, its position in the log, or why it has none.
func (g *Group) Outcome(p *Proposal) (raft.Index, error) { return p.index, p.err }

// Do proposes, and waits for the outcome. If ctx ends first, Do abandons the proposal. The caller must not use
// Done.
func (g *Group) Do(ctx context.Context, p *Proposal) (raft.Index, error) {
	p.pooled = true
	if err := g.Propose(p); err != nil {
		return 0, err
	}
	select {
	case <-p.done:
		g.host.pools.signals.Put(p.done) // its only token was taken: a proposal is finished once
		return p.index, p.err
	case <-ctx.Done():
		index, err := g.Abandon(p)
		if err != nil {
			err = errorf("%w: %w", err, ctx.Err())
		}
		return index, err
	}
}

// Abandon ends the wait for a proposal, and returns the outcome as far as it is known by now.
func (g *Group) Abandon(p *Proposal) (raft.Index, error) {
	g.mu.Lock()
	if !p.finished {
		g.finish(p, 0, g.undecided(p))
	}
	g.mu.Unlock()
	if !p.pooled {
		<-p.done // endApplied may have decided it, and not signalled yet: the caller would have an outcome before Done
	}
	return p.index, p.err
}

// undecided returns the error for a proposal whose wait ends before it is known what becomes of it. Called with mu
// held.
func (g *Group) undecided(p *Proposal) error {
	switch {
	//mutant:false unknown-outcome-reported-as-failed
	case p.term != 0:
		return ErrUnknownOutcome
	case g.leader.Load() == 0:
		return errorf("%w: %w", ErrNotCommitted, g.errNoLeader())
	}
	return ErrNotCommitted
}

// finish gives a proposal its outcome, once. Called with mu held.
func (g *Group) finish(p *Proposal, i raft.Index, err error) {
	if g.decide(p, i, err) {
		p.signal()
	}
}

// decide is finish without the signal, which must follow if it reports true.
func (g *Group) decide(p *Proposal, i raft.Index, err error) bool {
	if p.finished {
		return false
	}
	p.finished, p.index, p.err = true, i, err
	g.outcomes.count(err)
	delete(g.waiting, p.id)
	g.pendingBytes -= p.size()
	g.host.pending.add(-p.size())
	if g.host.config.Meter != nil {
		g.gatherEnds(p)
	}
	if err != nil && p.order != nil {
		g.breakOrder(p.order, p.place, err)
	}
	return true
}

// signal wakes the caller of a proposal that has its outcome.
func (p *Proposal) signal() {
	if p.pooled {
		p.done <- struct{}{}
		return
	}
	close(p.done)
}

// holdProposed takes the proposals that callers have registered. Called by the shard.
func (g *shardSide) holdProposed() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.proposed {
		g.hold(p)
	}
	g.proposed = queue.Emptied(g.proposed)
}

// hold keeps a proposal until the core can be given it. Called by the shard.
func (g *shardSide) hold(p *Proposal) {
	g.heldBytes += p.size()
	g.heldFenced = g.heldFenced || p.LeaderTerm != 0
	if p.order != nil {
		g.holdInOrder(p)
		return
	}
	g.held = append(g.held, p)
}

// dropFinished forgets held proposals whose callers have left, once they are most of what is held. Otherwise
// callers that try again and again while there is no leader would fill the memory. Called by the shard.
func (g *shardSide) dropFinished() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.heldBytes <= 2*g.pendingBytes {
		return
	}
	g.held = slices.DeleteFunc(g.held, func(p *Proposal) bool {
		if p.finished {
			g.heldBytes -= p.size()
		}
		return p.finished
	})
}

// proposeBytesMax bounds the proposals that are given to the core at once, because a follower forwards them in one
// message. A single proposal may be larger.
const proposeBytesMax = 1 << 20

// proposeHeld gives the core the proposals that are held, if a leader is known that takes them. Called by the
// shard.
func (g *shardSide) proposeHeld() {
	g.rejectDeposed()
	if g.leaderTakes() {
		wait := g.apart()
		defer func() { g.held = append(g.held, wait...) }()
	}
	for len(g.held) > 0 && g.leaderTakes() {
		n, size := 0, 0
		g.batch = g.batch[:0]
		g.mu.Lock()
		for ; n < len(g.held) && (n == 0 || size+g.held[n].size() <= proposeBytesMax); n++ {
			if p := g.held[n]; !p.finished {
				g.batch = append(g.batch, raft.Proposal{ID: p.id, Data: p.Data})
				size += p.size()
			}
		}
		given := g.giveBatch(g.held[:n])
		g.mu.Unlock()
		if !given {
			return
		}
		for _, p := range g.held[:n] {
			g.heldBytes -= p.size()
		}
		if n == len(g.held) {
			g.held = queue.Emptied(g.held)
		} else {
			clear(g.held[:n])
			g.held = g.held[n:]
		}
	}
}

// leaderTakes reports whether a leader is known that takes proposals. Called by the shard.
func (g *shardSide) leaderTakes() bool {
	return g.raft.Leader() != 0 && g.raft.Term() > max(g.rejectedTerm, g.pausedTerm)
}

// giveBatch proposes g.batch, which has those proposals of ps that are not finished. It reports false if the core
// wants them later.
//
// It is called with mu held, from before the core has the proposals until their terms are set. Otherwise the
// applier could apply an entry of a later term in between. It would not see that these proposals were given in an
// earlier one, and would never take them back: see passed.
func (g *shardSide) giveBatch(ps []*Proposal) bool {
	if len(g.batch) == 0 {
		return true
	}
	term, err := g.raft.Propose(g.batch...)
	switch {
	case errors.Is(err, raft.ErrWindowFull): // the leader's next response opens the window and wakes the shard
		return false
	case errors.Is(err, raft.ErrTransferring):
		g.pausedTerm = g.raft.Term()
		return false
	}
	for _, p := range ps {
		switch {
		case p.finished:
		case err != nil:
			g.finish(p, 0, errLeaderOverloaded)
		default:
			p.wasGiven(term)
			if g.host.config.Meter != nil {
				g.gatherEnds(p)
			}
		}
	}
	return true
}

// takeBack takes in that the proposal, as it was given to the core, has certainly no effect, now or later. If it
// reports true, the shard is to propose it again. Otherwise the proposal has ended, because its order is broken.
// Called with mu held.
func (g *Group) takeBack(p *Proposal) (again bool) {
	p.term = 0
	if p.order == nil {
		return true
	}
	p.order.given = min(p.order.given, p.place-1)
	return !g.endInBroken(p)
}

// refused takes back proposals that the leader did not append. Called by the shard.
func (g *shardSide) refused(r raft.Refused) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range r.IDs {
		p := g.waiting[id]
		switch {
		//mutant:false 2 stale-rejection-retries-a-proposal
		case p == nil || p.term != r.Term: // an old rejection: the proposal has its outcome, or was retried
		case r.Reason == raft.RefusedOverloaded:
			g.finish(p, 0, errLeaderOverloaded)
		default:
			if g.takeBack(p) {
				g.hold(p)
				g.takenBack = true
			}
			if r.Reason == raft.RefusedTransferring {
				g.pausedTerm = max(g.pausedTerm, r.Term)
			} else {
				g.rejectedTerm = max(g.rejectedTerm, r.Term)
			}
		}
	}
}

// proposalOf finds the proposal of a committed entry by the entry's header, if it was made here and its caller
// still waits. From now on no entry of a later term takes it back. Called by the applier with mu held.
func (g *applierSide) proposalOf(header []byte) *Proposal {
	//mutant:false result-of-another-members-proposal
	if binary.LittleEndian.Uint64(header) != g.origin {
		return nil
	}
	p := g.waiting[binary.LittleEndian.Uint64(header[8:])]
	p.isCommitted()
	if p != nil {
		delete(g.waiting, p.id)
	}
	return p
}

// passed takes back the proposals that were given in a term before t and have not been applied. An entry of term t
// is being applied now, and the terms in a log never fall, so they never will be. The shard proposes them again.
// Called by the applier with mu held.
func (g *applierSide) passed(t raft.Term) []*Proposal {
	var ps []*Proposal
	for _, id := range slices.Sorted(maps.Keys(g.waiting)) {
		//mutant:boundary 2 proposal-retried-in-its-term
		if p := g.waiting[id]; p.term != 0 && p.term < t {
			if g.takeBack(p) {
				ps = append(ps, p)
			}
		}
	}
	return ps
}

// skipped takes in that the state machine has continued from a snapshot whose last entry is of term t. Proposals
// that were given in term t or before may be part of the snapshot, and no entry will tell: they end with
// ErrSkipped. Of a session's command the table in the snapshot shows what became of it. skipped returns the
// proposals that have certainly had no effect. Called by the applier.
func (g *applierSide) skipped(t raft.Term) (again []*Proposal) {
	g.appliedTerm = max(g.appliedTerm, t)
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(g.waiting)) {
		p := g.waiting[id]
		switch {
		case p == nil || p.term == 0 || p.term > t: // without p, its order was broken by one before it
		case p.session.isCommand() && g.lookUp(p):
		case p.session.isCommand() && p.term < t: // it has no entry, or one that had no effect
			if g.takeBack(p) {
				again = append(again, p)
			}
		default:
			g.finish(p, 0, ErrSkipped)
		}
	}
	return again
}
