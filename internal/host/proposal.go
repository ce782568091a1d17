package host

import (
	"context"
	"encoding/binary"
	"sync"

	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
	"github.com/balsa-raft/balsa/raft"
)

// HeaderBytes is the space that a proposal's Data reserves at its front. The host writes the proposing member's origin
// and the proposal's ID there:
//
//	origin u64 | id u64 | command
//
// The origin is a new random number at every start of a member, so that an ID is never mistaken for one of an earlier
// start. It is never zero: see session/entry.go.
const HeaderBytes = 16

// Proposal is a command in flight, and the handle on which its caller waits. Use it once.
//
// Group.mu guards its state:
//
//	held       term is zero. It is in shardGroup.held, or queued for it. It has certainly not taken effect.
//	submitted  term is set. The core received it in that term: it may take effect.
//	applying   It is no longer in Group.waiting: its entry is committed, and the applier has it.
//	finished   It has its outcome.
//
// submitBatch, proposalOf and finish advance it from each state to the next, and resetForRetry moves it from submitted
// back to held. It can be finished in any state, because its caller may abandon it.
type Proposal struct {
	// Data is HeaderBytes of reserved space, and then the command. It belongs to the host from Propose on.
	Data []byte
	// Owner is for the caller's Machine. The host does not use it.
	Owner any
	// LeaderTerm, if set, rejects the proposal unless this member appends it as the leader of that term.
	LeaderTerm raft.Term
	// Tag, if set, replaces the header, so that another member can Await the command.
	Tag *proposaltag.Tag

	session *sessionProposal // nil unless it is a session entry
	order   *Order           // nil if it may take effect before or after any other

	isDelegated bool // another member proposes it, so it is only in Group.tagged

	done   chan struct{} // closed on completion; if pooled, it receives a token instead
	pooled bool          // done is reused: see Do

	// Guarded by Group.mu.
	id       uint64
	position uint64 // its position in order
	term     raft.Term
	finished bool
	index    raft.Index
	err      error
}

// proposalOverhead estimates a proposal's memory besides its data. Without it, empty commands could exhaust the memory
// and stay within the limit.
const proposalOverhead = 256

// size estimates the memory that a pending proposal uses.
func (p *Proposal) size() int { return len(p.Data) + proposalOverhead }

// Propose submits a proposal. If it returns no error, Outcome has the result once Done is closed. A caller that stops
// waiting earlier must call Abandon.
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
	case g.host.writer.Busy(): // the command would wait for the disk anyway, and the writer will wake the shard
	case g.host.applier.completing.Load(): // the applier will wake the shard
	default:
		g.host.shard.wake(alone)
	}
	return nil
}

// register assigns a proposal its ID, writes its header, and adds it to the pending ones. It reports whether it is the
// first that the shard has not taken yet, and whether it is the only pending proposal.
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
	if p.Tag != nil {
		copy(header, p.Tag[:])
		g.expectTag(p)
	}
	g.waiting[p.id] = p
	g.proposed = append(g.proposed, p)
	g.pendingBytes += p.size()
	g.host.pending.add(p.size())
	if g.host.config.Meter != nil {
		g.startQueueTimer(p)
	}
	return len(g.proposed) == 1, len(g.waiting) == 1, nil
}

// admit returns an error if the group cannot accept a proposal now. Called with mu held.
func (g *Group) admit(p *Proposal) error {
	switch pending := g.pendingBytes; {
	case g.stopped != nil:
		return errorf("%w: %w", ErrNotCommitted, g.stopped)
	case g.draining:
		return errorf("%w: %w", ErrNotCommitted, ErrClosed)
	case pending > 0 && pending+p.size() > g.host.config.PendingBytesMax:
		return errorf("%w: %w: %d bytes of proposals are pending on this member, the limit is %d",
			ErrNotCommitted, ErrOverloaded, pending, g.host.config.PendingBytesMax)
	case !g.host.pending.allows(pending, p.size()):
		return errorf("%w: %w: %d bytes of proposals are pending in this group, and %d in all groups "+
			"together, the limit is %d",
			ErrNotCommitted, ErrOverloaded, pending, g.host.pending.used.Load(), g.host.pending.max)
	}
	return p.assignPosition()
}

// Done is closed when the outcome is known.
func (p *Proposal) Done() <-chan struct{} { return p.done }

// Outcome returns the log index or the error of a proposal that is Done.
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
		g.host.pools.signals.Put(p.done) // the channel is empty again: a proposal is signaled only once
		return p.index, p.err
	case <-ctx.Done():
		index, err := g.Abandon(p)
		if err != nil {
			err = errorf("%w: %w", err, ctx.Err())
		}
		return index, err
	}
}

// Abandon stops waiting for a proposal, and returns the outcome as far as it is known.
func (g *Group) Abandon(p *Proposal) (raft.Index, error) {
	g.mu.Lock()
	if !p.finished {
		g.finish(p, 0, g.abandonedError(p))
	}
	g.mu.Unlock()
	if !p.pooled {
		<-p.done // endApplied may have set the outcome without signaling yet; Done must be closed first
	}
	return p.index, p.err
}

// abandonedError returns the error for a proposal that is abandoned before its outcome is known. Called with mu held.
func (g *Group) abandonedError(p *Proposal) error {
	switch {
	//mutant:false unknown-outcome-reported-as-failed
	case p.term != 0:
		return ErrUnknownOutcome
	case g.leader.Load() == 0:
		return errorf("%w: %w", ErrNotCommitted, g.errNoLeader())
	}
	return ErrNotCommitted
}

// finish sets a proposal's outcome and wakes its caller, once. Called with mu held.
func (g *Group) finish(p *Proposal, i raft.Index, err error) {
	if g.setOutcome(p, i, err) {
		p.signal()
	}
}

// setOutcome is finish without the signal, which must follow if it reports true.
func (g *Group) setOutcome(p *Proposal, i raft.Index, err error) bool {
	if p.finished {
		return false
	}
	p.finished, p.index, p.err = true, i, err
	if p.Tag != nil {
		delete(g.tagged, *p.Tag)
	}
	if p.isDelegated {
		return true
	}
	g.outcomes.count(err)
	delete(g.waiting, p.id)
	g.pendingBytes -= p.size()
	g.host.pending.add(-p.size())
	if g.host.config.Meter != nil {
		g.stopQueueTimer(p)
	}
	if err != nil && p.order != nil {
		g.breakOrder(p.order, p.position, err)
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

// resetForRetry records that the submitted proposal has had no effect, and never will. If it reports true, the shard
// must propose it again. Otherwise the proposal has failed, because its Order is broken. Called with mu held.
func (g *Group) resetForRetry(p *Proposal) (retry bool) {
	p.term = 0
	if p.order == nil {
		return true
	}
	p.order.submitted = min(p.order.submitted, p.position-1)
	return !g.failIfOrderBroken(p)
}

// pools recycles the channels on which this host's callers wait. Hosts do not share it: a channel that was created in a
// testing/synctest bubble can be used only there.
type pools struct {
	signals sync.Pool // channels of completed proposals
}

func (p *pools) signal() chan struct{} {
	if c, ok := p.signals.Get().(chan struct{}); ok {
		return c
	}
	return make(chan struct{}, 1)
}
