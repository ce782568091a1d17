package host

import (
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/raft"
)

// holdProposed takes the proposals that callers have registered.
func (g *shardGroup) holdProposed() {
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	for _, p := range g.shared.proposed {
		g.hold(p)
	}
	g.shared.proposed = queue.Emptied(g.shared.proposed)
}

// hold queues a proposal until it can be submitted to the core.
func (g *shardGroup) hold(p *Proposal) {
	g.heldBytes += p.size()
	g.heldFenced = g.heldFenced || p.LeaderTerm != 0
	if p.order != nil {
		g.holdInOrder(p)
		return
	}
	g.held = append(g.held, p)
}

// dropFinished removes the proposals whose callers have given up from held, which waits to be passed to the core. It
// does so once they make up most of its bytes: pendingBytes counts only those with a caller. Otherwise callers that
// keep retrying while there is no leader would exhaust the memory.
func (g *shardGroup) dropFinished() {
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	if g.heldBytes <= 2*g.shared.pendingBytes {
		return
	}
	g.held = slices.DeleteFunc(g.held, func(p *Proposal) bool {
		if p.finished {
			g.heldBytes -= p.size()
		}
		return p.finished
	})
}

// proposeBytesMax bounds the proposals that are submitted to the core at once, because a follower forwards them in one
// message. A single proposal may be larger.
const proposeBytesMax = 1 << 20

// proposeHeld submits the held proposals to the core, if a known leader accepts proposals.
func (g *shardGroup) proposeHeld() {
	g.rejectDeposed()
	if g.leaderAccepts() {
		deferred := g.deferOutOfOrder()
		defer func() { g.held = append(g.held, deferred...) }()
	}
	for len(g.held) > 0 && g.leaderAccepts() {
		n, size := 0, 0
		g.batch = g.batch[:0]
		g.shared.mu.Lock()
		for ; n < len(g.held) && (n == 0 || size+g.held[n].size() <= proposeBytesMax); n++ {
			if p := g.held[n]; !p.finished {
				g.batch = append(g.batch, raft.Proposal{ID: p.id, Data: p.Data})
				size += p.size()
			}
		}
		submitted := g.submitBatch(g.held[:n])
		g.shared.mu.Unlock()
		if !submitted {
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

// leaderAccepts reports whether there is a known leader that accepts proposals.
func (g *shardGroup) leaderAccepts() bool {
	return g.raft.Leader() != 0 && g.raft.Term() > max(g.rejectedTerm, g.pausedTerm)
}

// submitBatch proposes g.batch, which holds the unfinished proposals of ps. It reports false if they must be retried
// later.
//
// mu must be held from before the core gets the proposals until their terms are set. Otherwise the applier could apply
// an entry of a later term in between. It would not see that these proposals were submitted in an earlier term, and
// would never retry them: see retryBefore.
func (g *shardGroup) submitBatch(ps []*Proposal) bool {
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
			g.shared.finish(p, 0, errLeaderOverloaded)
		default:
			p.markSubmitted(term)
			if g.host.config.Meter != nil {
				g.shared.stopQueueTimer(p)
			}
		}
	}
	return true
}

// handleRejected retries or fails proposals that the leader did not append.
func (g *shardGroup) handleRejected(r raft.Refused) {
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	for _, id := range r.IDs {
		p := g.shared.waiting[id]
		switch {
		//mutant:false 2 stale-rejection-retries-a-proposal
		case p == nil || p.term != r.Term: // an old rejection: the proposal has its outcome, or was retried
		case r.Reason == raft.RefusedOverloaded:
			g.shared.finish(p, 0, errLeaderOverloaded)
		default:
			if g.shared.resetForRetry(p) {
				g.hold(p)
				g.retryNow = true
			}
			if r.Reason == raft.RefusedTransferring {
				g.pausedTerm = max(g.pausedTerm, r.Term)
			} else {
				g.rejectedTerm = max(g.rejectedTerm, r.Term)
			}
		}
	}
}

// retryRejected resubmits the proposals that have just been rejected, if another leader is known by now.
func (s *Shard) retryRejected(g *shardGroup) {
	if g.retryNow {
		g.retryNow = false
		g.proposeHeld()
		s.carryOut(g)
	}
}

// rejectDeposed fails the held proposals that must not reach another leader, or this one in another term. Submitted
// proposals are already bound to their term.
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

// limitUncommitted bounds the uncommitted bytes that the core may hold as leader.
func (g *shardGroup) limitUncommitted() {
	if b := &g.host.uncommitted; b.max != 0 {
		g.raft.LimitUncommitted(uint64(b.left()))
	}
}

// countUncommitted updates the budget with what the core holds now.
func (g *shardGroup) countUncommitted() {
	if b := &g.host.uncommitted; b.max != 0 {
		now := int64(g.raft.Uncommitted())
		b.used.Add(now - g.uncommitted)
		g.uncommitted = now
	}
}
