package host

import (
	"errors"
	"fmt"
	"math"

	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/raft"
)

// MembersChange is a membership change that was requested on this member, which forwards it to the leader (thesis ch.
// 4). Use it once.
type MembersChange struct {
	future
	started chan struct{}
	change  raft.Change

	// Owned by the shard.
	waitOnly     bool      // another call started the change, and this one only waits for it
	term         raft.Term // the term of the last request to a leader
	ticks        int       // ticks since that request
	requests     int       // requests so far
	accepted     bool      // the leader of term has accepted it
	everAccepted bool      // some leader has accepted it
	committed    bool      // its first configuration is committed
	lastErr      error     // why it has not started, from a leader's last response

	// stale is set if a leader reports another change since Base, and this change may have completed before that one.
	stale error
}

// FirstBase is the Base for Group.ChangeMembers of a change that is based on the initial configuration.
const FirstBase = math.MaxUint64

// ChangeMembers starts the membership change c. It can be called on any member. The caller sets Members, Force, Ready,
// Apart and Base. A zero Base means the configuration in force on this member.
//
// If c.ID is set and equals c.Base, nothing is requested: the result tracks the change with that ID, which is already
// in force on this member.
func (g *Group) ChangeMembers(c raft.Change) *MembersChange {
	ch := newMembersChange(c)
	g.wait(ch)
	return ch
}

func newMembersChange(c raft.Change) *MembersChange {
	return &MembersChange{future: newFuture(), started: make(chan struct{}), change: c}
}

// AbandonChange stops waiting for a change. A change that has started continues.
func (g *Group) AbandonChange(c *MembersChange) {
	g.host.shard.inbox.Put(input{kind: inputChangeAbandoned, group: g, change: c}, 0, 0)
}

// Begun is closed when the change has started: its first configuration is committed. Servers that are to become voters
// are at least learners by then.
func (c *MembersChange) Begun() <-chan struct{} { return c.started }

// Done is closed when the change has completed or failed.
func (c *MembersChange) Done() <-chan struct{} { return c.done }

// Err returns, after Done, nil if the change has completed, and otherwise the reason.
func (c *MembersChange) Err() error { return c.err }

// changesMax bounds the pending changes of one group. Only one can be in progress.
const changesMax = 64

func (c *MembersChange) complete(err error) {
	if err == nil {
		c.markStarted()
	}
	c.future.complete(err)
}

// markStarted records that the first configuration of the change is committed.
func (c *MembersChange) markStarted() {
	if !c.committed {
		c.committed = true
		close(c.started)
	}
}

// start fills in the change, and sends it to the leader. Called by the shard, like the functions below.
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

// joinWarnTimeouts is how many election timeouts a new member waits for its first leader before it logs a warning.
const joinWarnTimeouts = 10

// checkRemoval stops the group if this member was removed. There are two signs of that:
//
//   - This member was in a configuration that was applied, and is neither in the last applied one nor in the one in
//     force. The two differ if the leader has started another change before it stopped replicating to this member.
//   - Another member has reported that this server is not a member.
//
// Either counts only after two election timeouts without contact from a leader. A member that was removed and added
// again replays its own removal as it catches up, and must not stop there. And a leader that was removed transfers
// leadership first.
func (g *shardGroup) checkRemoval() {
	g.silentTicks++
	if g.raft.HearsLeader() {
		g.silentTicks, g.removalReporter = 0, 0
		return
	}
	id := g.host.config.ID
	inForce := g.raft.Configuration()
	_, in := inForce.Member(id)
	_, wasIn := g.committed.Member(id) // a removal that is not committed could still be undone
	if len(inForce.Members) == 0 && g.silentTicks == joinWarnTimeouts*g.raft.ElectionTicks() {
		g.host.logger.Warn("no leader has contacted this member yet: add it to the cluster; if it was a member and "+
			"has lost its disk, remove it first", "group", uint64(g.id))
	}
	switch {
	case g.silentTicks <= 2*g.raft.ElectionTicks():
	case g.wasMember && !in && !wasIn:
		g.fail(ErrRemoved)
	case g.removalReporter != 0:
		g.fail(errorf("%w, according to member %x", ErrRemoved, uint64(g.removalReporter)))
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

// The core gets reports about state machines, so that it promotes no learner that is too old, and transfers leadership
// to no member without state: see raft.MachineReport.

// startVersions returns the newest command version or feature level that the state machine supports.
func (g *applierGroup) startVersions() (known uint32) {
	known = supportedVersion(g.machine)
	if l, ok := g.machine.(capability.Leveled); ok {
		if level, _ := l.FeatureLevels(); level > 0 {
			g.leveled, known = l, level
		}
	}
	g.noteFeatureLevel()
	return known
}

// noteFeatureLevel publishes the level in use. The shard must not call the state machine, which may block.
func (g *applierGroup) noteFeatureLevel() {
	if g.leveled != nil {
		_, inUse := g.leveled.FeatureLevels()
		g.shared.featureLevel.Store(inUse)
	}
}

// reportMachine reports changes to the core. Called by the shard, as is askVersion.
func (g *shardGroup) reportMachine() {
	now := g.report
	now.VersionInUse, now.LacksState = max(g.shared.CommandVersion(), g.shared.featureLevel.Load()), g.shared.recovery.stateLost.Load()
	now.LacksState = now.LacksState || g.fetch.stalled > 2*g.raft.ElectionTicks() // see tickAhead
	if now != g.report {
		g.report = now
		g.raft.ReportMachine(now)
	}
}

func (g *shardGroup) askVersion(peer raft.NodeID) {
	respond := func(version uint32) {
		g.host.shard.inbox.Put(input{kind: inputVersion, group: g.shared, from: peer, version: version}, 0, 0)
	}
	if g.versionAsker != nil {
		g.versionAsker.AskVersion(peer, respond)
		return
	}
	respond(g.report.VersionInUse) // there is no way to ask: rely on its probation, or it stays a learner
}
