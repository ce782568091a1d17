package host

import (
	"errors"
)

// ErrNotLeader rejects a proposal whose LeaderTerm is over.
var ErrNotLeader = errors.New("this member is no longer the leader")

// rejectDeposed ends the held proposals that must not reach another leader, or this one in another term. Those that the
// core has are bound to their term already. Called by the shard.
func (g *Group) rejectDeposed() {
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
