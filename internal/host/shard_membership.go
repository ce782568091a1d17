package host

import (
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/raft"
)

// changesMax bounds the pending changes of one group. Only one can be in progress.
const changesMax = 64

// start fills in the change, and sends it to the leader.
func (c *MembersChange) start(g *shardGroup) {
	waiting := 0
	for range waitersOf[*MembersChange](g) {
		waiting++
	}
	if waiting >= changesMax {
		c.complete(errorf("%w: %d membership changes are pending on this member", ErrOverloaded, changesMax))
		return
	}
	c.waitOnly = c.change.ID != 0 && c.change.ID == c.change.Base
	if c.waitOnly {
		c.everAccepted = true
		c.observe(g.committed)
		return
	}
	for c.change.ID == 0 || c.change.ID == FirstBase {
		c.change.ID = g.host.config.Rand.Uint64()
	}
	switch c.change.Base {
	case 0:
		c.change.Base = g.raft.Configuration().Change
	case FirstBase:
		c.change.Base = 0
	}
	c.request(g)
}

// request passes the change to the core, which forwards it to the leader. It is idempotent, because the change has an
// ID.
func (c *MembersChange) request(g *shardGroup) {
	c.term, c.ticks, c.accepted = g.raft.Term(), 0, false
	c.requests++
	if err := g.raft.ChangeMembers(c.change); err != nil {
		c.handleResponse(g, err)
	}
}

// tick resends the request if there was no response, or the leader has changed.
func (c *MembersChange) tick(g *shardGroup) {
	if c.waitOnly {
		// A configuration that is not committed can be truncated, and the log would then never report it.
		if !c.committed && g.raft.Configuration().Change != c.change.ID {
			c.complete(&raft.ChangeError{ID: c.change.ID, Reason: raft.ChangeStale,
				Detail: "the change in progress was replaced; read the members again"})
		}
		return
	}
	c.ticks++
	resend := c.ticks >= g.raft.HeartbeatTicks()
	if c.accepted {
		// The log will show the outcome of the change, unless a snapshot replaces that part of it. Then only a leader
		// knows.
		leaderChanged, timedOut := c.term != g.raft.Term(), c.ticks >= g.raft.ElectionTicks()
		resend = !c.committed && (leaderChanged || timedOut)
	}
	if c.stale == nil && resend {
		c.request(g)
	}
}

// handleChangeResponse handles the leader's response to a change.
func (g *shardGroup) handleChangeResponse(a raft.ChangeAnswer) {
	for c := range waitersOf[*MembersChange](g) {
		if c.change.ID == a.ID && !c.waitOnly {
			c.handleResponse(g, a.Err)
		}
	}
}

// handleResponse handles the leader's response to this change: err is nil if the leader has accepted it.
func (c *MembersChange) handleResponse(g *shardGroup, err error) {
	var e *raft.ChangeError
	mayBeAccepted := c.everAccepted || c.requests > 1
	switch {
	case err == nil:
		c.accepted, c.everAccepted = true, true
	case c.committed: // a late response: the change is already committed
	case errors.As(err, &e) && e.Reason == raft.ChangeStale && mayBeAccepted:
		// A leader has accepted this change, or may have, and its response was lost. So this change may have been made,
		// and then another one. The log will show that, unless a snapshot replaces that part of it.
		c.stale = errorf("%w: the membership change may have been made before another one: %w",
			ErrUnknownOutcome, err)
		if g.committed.Change != c.change.Base {
			c.complete(c.stale) // a later configuration is already applied, so the log may never show the outcome
		}
	case errors.As(err, &e) && e.Reason != raft.ChangeBusy && e.Reason != raft.ChangeNotLeader:
		c.complete(err)
	default:
		c.lastErr = err // tick retries
	}
}

// configured handles a configuration that is committed and applied. It is called with all of them in order, except
// those that a snapshot has replaced.
func (g *shardGroup) configured(at raft.ConfigurationAt) {
	if at.Index < g.committed.Index {
		return // followCommitted was ahead of the applier
	}
	g.committed = at
	if _, ok := at.Member(g.host.config.ID); ok {
		g.wasMember = true
	}
	for c := range waitersOf[*MembersChange](g) {
		c.observe(at)
	}
}

// observe updates the change with a configuration that is committed and applied.
func (c *MembersChange) observe(at raft.ConfigurationAt) {
	switch {
	case at.Change == c.change.ID && at.AtRest():
		c.complete(nil)
	case at.Change == c.change.ID:
		c.markStarted()
	case c.committed:
		c.complete(errorf("%w before it completed", ErrSuperseded))
	case c.stale != nil && at.Change != c.change.Base:
		c.complete(c.stale)
	}
}

// followCommitted stands in for the applier while the state machine has lost its state. Otherwise no change requested
// on this member would complete, not even one that is needed to restore the state.
func (g *shardGroup) followCommitted() {
	c := &g.shared.status.Configuration // only the shard writes status
	if g.shared.recovery.stateLost.Load() && g.committed.Index < c.Index && c.Index <= g.shared.status.CommitIndex {
		g.configured(*c)
	}
}

// abandon stops waiting, with an error that describes the progress of the change.
func (c *MembersChange) abandon(g *shardGroup) {
	switch {
	case c.isDone():
	case c.committed:
		c.complete(fmt.Errorf("balsa: the membership change has started and continues; it waits: %s",
			g.raft.ChangeWaits()))
	case c.everAccepted:
		c.complete(errorf("%w: the leader has accepted the membership change, but it is not committed yet",
			ErrUnknownOutcome))
	default:
		c.complete(errors.Join(errorf("%w: the membership change was not started", ErrUnknownOutcome), c.lastErr))
	}
}
