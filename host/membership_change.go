package host

import (
	"errors"
	"fmt"
	"math"

	"github.com/balsa-raft/balsa/raft"
)

// MembersChange is a change of the members that this member has been asked for, and will ask the leader for
// (thesis ch. 4). Use it once.
type MembersChange struct {
	ending
	begun  chan struct{}
	change raft.Change

	// Owned by the shard.
	follows  bool      // another call has started the change, and this one only waits
	term     raft.Term // in which a leader was asked for it last
	asked    int       // ticks since then
	asks     int       // how often leaders were asked
	accepted bool      // the leader of term has taken it on
	taken    bool      // some leader has taken it on
	seen     bool      // its first configuration is committed
	why      error     // why it has not started, by a leader's last response

	// stale is set if a leader says that another change was made since Base, and this one may have been made
	// before that.
	stale error
}

// FirstBase is the Base for Group.ChangeMembers of a change that is based on the initial configuration.
const FirstBase = math.MaxUint64

// ChangeMembers makes the members what c wants. It can be called on any member. Of c the caller sets Members,
// Force, Ready, Apart and Base; if Base is zero, it becomes that of the configuration that is in force here.
//
// If c.ID is set and equals c.Base, nothing is requested: the result follows the change with that ID, which is in force
// here already.
func (g *Group) ChangeMembers(c raft.Change) *MembersChange {
	ch := newMembersChange(c)
	g.wait(ch)
	return ch
}

func newMembersChange(c raft.Change) *MembersChange {
	return &MembersChange{ending: newEnding(), begun: make(chan struct{}), change: c}
}

// AbandonChange ends the wait for a change. A change that has started continues.
func (g *Group) AbandonChange(c *MembersChange) {
	g.host.shard.inbox.Put(input{kind: inputChangeAbandoned, group: g, change: c}, 0, 0)
}

// Begun is closed when the change has started: its first configuration is committed. Servers that are to become voters
// are then learners at least.
func (c *MembersChange) Begun() <-chan struct{} { return c.begun }

// Done is closed when the members are what was wanted, or when it is certain that this change will not make them
// so.
func (c *MembersChange) Done() <-chan struct{} { return c.done }

// Err says, after Done, why the members are not what was wanted; nil if they are.
func (c *MembersChange) Err() error { return c.err }

// changesMax bounds the changes that wait in one group. Only one can be in progress.
const changesMax = 64

func (c *MembersChange) end(err error) {
	if err == nil {
		c.hasBegun()
	}
	c.ending.end(err)
}

// hasBegun records that the first configuration of the change is committed.
func (c *MembersChange) hasBegun() {
	if !c.seen {
		c.seen = true
		close(c.begun)
	}
}

// begin fills in the change, and sends it to the leader. Called by the shard, like all that follows.
func (c *MembersChange) begin(g *Group) {
	waiting := 0
	for range waitersOf[*MembersChange](g) {
		waiting++
	}
	if waiting >= changesMax {
		c.end(errorf("%w: %d membership changes are pending on this member", ErrOverloaded, changesMax))
		return
	}
	if c.follows = c.change.ID != 0 && c.change.ID == c.change.Base; c.follows {
		c.taken = true
		c.observe(g.onShard.committed)
		return
	}
	for c.change.ID == 0 || c.change.ID == FirstBase {
		c.change.ID = g.host.config.Rand.Uint64()
	}
	switch c.change.Base {
	case 0:
		c.change.Base = g.onShard.raft.Configuration().Change
	case FirstBase:
		c.change.Base = 0
	}
	c.ask(g)
}

// ask gives the core the change, which asks the leader for it. To ask twice does no harm: the change is known by
// its id.
func (c *MembersChange) ask(g *Group) {
	c.term, c.asked, c.accepted = g.onShard.raft.Term(), 0, false
	c.asks++
	if err := g.onShard.raft.ChangeMembers(c.change); err != nil {
		c.answered(g, err)
	}
}

// tick resends the request if there was no response, or the leader has changed.
func (c *MembersChange) tick(g *Group) {
	if c.follows {
		// A configuration that is not committed can be truncated, and the log would then never report it.
		if !c.seen && g.onShard.raft.Configuration().Change != c.change.ID {
			c.end(&raft.ChangeError{ID: c.change.ID, Reason: raft.ChangeStale,
				Detail: "the change in progress was replaced; read the members again"})
		}
		return
	}
	c.asked++
	again := c.asked >= g.onShard.raft.HeartbeatTicks()
	if c.accepted {
		// The log will show the outcome of the change, unless a snapshot replaces that part of it. Then only a leader
		// knows.
		again = !c.seen && (c.term != g.onShard.raft.Term() || c.asked >= g.onShard.raft.ElectionTicks())
	}
	if c.stale == nil && again {
		c.ask(g)
	}
}

// changeAnswered handles the leader's response to a change.
func (g *Group) changeAnswered(a raft.ChangeAnswer) {
	for c := range waitersOf[*MembersChange](g) {
		if c.change.ID == a.ID && !c.follows {
			c.answered(g, a.Err)
		}
	}
}

// answered handles the leader's response to this change: err is nil if the leader has accepted it.
func (c *MembersChange) answered(g *Group, err error) {
	var e *raft.ChangeError
	switch {
	case err == nil:
		c.accepted, c.taken = true, true
	case c.seen: // the response is late: the log has shown more
	case errors.As(err, &e) && e.Reason == raft.ChangeStale && (c.taken || c.asks > 1):
		// A leader has accepted this change, or may have, and its response was lost. So this change may have been made,
		// and then another one. The log will show that, unless a snapshot replaces that part of it.
		c.stale = errorf("%w: the membership change may have been made before another one: %w",
			ErrUnknownOutcome, err)
		if g.onShard.committed.Change != c.change.Base {
			c.end(c.stale) // a later configuration is applied here already: the log may show nothing more
		}
	case errors.As(err, &e) && e.Reason != raft.ChangeBusy && e.Reason != raft.ChangeNotLeader:
		c.end(err)
	default:
		c.why = err // tick will ask again
	}
}

// configured handles a configuration that is committed and applied. It is called with all of them in order, except
// those that a snapshot has replaced.
func (g *shardSide) configured(at raft.ConfigurationAt) {
	if at.Index < g.committed.Index {
		return // followCommitted was ahead of the applier
	}
	g.committed = at
	if _, ok := at.Member(g.host.config.ID); ok {
		g.member = true
	}
	for c := range waitersOf[*MembersChange](g.Group) {
		c.observe(at)
	}
}

// observe updates the change with a configuration that is committed and applied.
func (c *MembersChange) observe(at raft.ConfigurationAt) {
	switch {
	case at.Change == c.change.ID && at.AtRest():
		c.end(nil)
	case at.Change == c.change.ID:
		c.hasBegun()
	case c.seen:
		c.end(errorf("%w before it completed", ErrSuperseded))
	case c.stale != nil && at.Change != c.change.Base:
		c.end(c.stale)
	}
}

// followCommitted stands in for the applier while the state machine has no state. Otherwise no change that was asked
// for here would end, not even the one that brings the state back.
func (g *shardSide) followCommitted() {
	c := &g.status.Configuration // only the shard writes status
	if g.refill.lacks.Load() && g.committed.Index < c.Index && c.Index <= g.status.CommitIndex {
		g.configured(*c)
	}
}

// joinPatience is for how many election timeouts a new member waits for its first leader before it says so.
const joinPatience = 10

// checkRemoval stops the group if this member was removed. There are two signs of that:
//
//   - This member was in a configuration that was applied, and is neither in the last applied one nor in the one in
//     force. The two differ if the leader has started another change before it stopped replicating to this member.
//   - Another member has said that this server is no member.
//
// Either counts only when no leader has spoken to this member for two election timeouts. A member that was removed
// and added again goes through its own removal as it catches up, and must not stop there. And a leader that was
// removed transfers leadership first.
func (g *shardSide) checkRemoval() {
	g.silence++
	if g.raft.HearsLeader() {
		g.silence, g.stranger = 0, 0
		return
	}
	id := g.host.config.ID
	inForce := g.raft.Configuration()
	_, in := inForce.Member(id)
	_, wasIn := g.committed.Member(id) // a removal that is not committed could still be undone
	if len(inForce.Members) == 0 && g.silence == joinPatience*g.raft.ElectionTicks() {
		g.host.logger.Warn("no leader has contacted this member yet: add it to the cluster; if it was a member and "+
			"has lost its disk, remove it first", "group", uint64(g.id))
	}
	switch {
	case g.silence <= 2*g.raft.ElectionTicks():
	case g.member && !in && !wasIn:
		g.fail(ErrRemoved)
	case g.stranger != 0:
		g.fail(errorf("%w, as member %x says", ErrRemoved, uint64(g.stranger)))
	}
}

// abandon ends the wait, and says how far the change is.
func (c *MembersChange) abandon(g *Group) {
	switch {
	case c.ended():
	case c.seen:
		c.end(fmt.Errorf("balsa: the membership change has started and continues; it waits: %s",
			g.onShard.raft.ChangeWaits()))
	case c.taken:
		c.end(errorf("%w: the leader has accepted the membership change, but it is not committed yet",
			ErrUnknownOutcome))
	default:
		c.end(errors.Join(errorf("%w: the membership change was not started", ErrUnknownOutcome), c.why))
	}
}

// The core gets reports about state machines, so that it promotes no learner that is too old, and transfers leadership
// to no member without state: see raft.MachineReport.

// leveled is a Machine that records the command version in its own state, and not in the session table. The server's
// store does, as its feature level.
type leveled interface {
	// FeatureLevels returns the highest level that the state machine supports, and the highest that it has applied.
	// Both are zero if it has no levels.
	FeatureLevels() (known, inUse uint32)
}

// versionAsker is a Machine that can ask a member of 0.1.0 or 0.2.0, which does not report it, for its command version.
type versionAsker interface {
	// AskVersion does not block. It calls respond at most once, with zero if the member did not respond.
	AskVersion(member raft.NodeID, respond func(version uint32))
}

// startReports makes the first report. Called by Join, once the state machine is restored.
func (g *shardSide) startReports() {
	known := knownVersion(g.machine)
	if l, ok := g.machine.(leveled); ok {
		if level, _ := l.FeatureLevels(); level > 0 {
			g.leveled, known = l, level
		}
	}
	g.report = raft.MachineReport{ID: g.host.config.ID, CommandVersion: known}
	g.noteFeatureLevel()
	g.reportMachine()
}

// noteFeatureLevel is called by the applier. The shard must not call the state machine, which may block.
func (g *Group) noteFeatureLevel() {
	if g.leveled != nil {
		_, inUse := g.leveled.FeatureLevels()
		g.featureLevel.Store(inUse)
	}
}

// reportMachine reports changes to the core. Called by the shard, as is askVersion.
func (g *shardSide) reportMachine() {
	now := g.report
	now.VersionInUse, now.LacksState = max(g.CommandVersion(), g.featureLevel.Load()), g.refill.lacks.Load()
	now.LacksState = now.LacksState || g.fetch.stalled > 2*g.raft.ElectionTicks() // see tickAhead
	if now != g.report {
		g.report = now
		g.raft.ReportMachine(now)
	}
}

func (g *shardSide) askVersion(peer raft.NodeID) {
	respond := func(version uint32) {
		g.host.shard.inbox.Put(input{kind: inputVersion, group: g.Group, from: peer, version: version}, 0, 0)
	}
	if asker, ok := g.machine.(versionAsker); ok {
		asker.AskVersion(peer, respond)
		return
	}
	respond(g.report.VersionInUse) // there is no way to ask: rely on its probation, or it stays a learner
}
