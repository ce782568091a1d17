package host

import (
	"math"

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

// Started is closed when the change has started: its first configuration is committed. Servers that are to become
// voters are at least learners by then.
func (c *MembersChange) Started() <-chan struct{} { return c.started }

// Done is closed when the change has completed or failed.
func (c *MembersChange) Done() <-chan struct{} { return c.done }

// Err returns, after Done, nil if the change has completed, and otherwise the reason.
func (c *MembersChange) Err() error { return c.err }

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
