package host

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/balsa-raft/balsa/raft"
)

// catchUp tracks whether this member reflects everything that was committed before it started. Its disk does not show
// that: it may have applied and served entries whose commit only other members remember. The first read since the start
// that a quorum confirms does.
type catchUp struct {
	done atomic.Bool   // set by the shard, and never cleared: from then on the state only advances
	to   atomic.Uint64 // the entry that such a read waits for; zero while none is known

	// Owned by the shard.
	waiting []*sharedRead // of level Monotonic
	asked   bool          // a linearizable read has started on behalf of all of them
}

var errNotLearned = errors.New("balsa: this member has not learned the commit index from the leader since its start, " +
	"and could serve stale reads")

// awaitCaughtUp lets a Monotonic read wait for the first read that a majority confirms. All Monotonic reads share
// one such read. It is the group's own, so it stays when their callers leave.
func (g *Group) awaitCaughtUp(r *sharedRead) {
	c := &g.catchUp
	if c.done.Load() {
		g.endReads([]*sharedRead{r}, g.Executed(), nil)
		return
	}
	c.waiting = append(c.waiting, r)
	if !c.asked {
		c.asked = true
		g.readsWaiting.Add(1)
		g.readers.held = append(g.readers.held, &sharedRead{group: g, done: make(chan struct{}), callers: 1})
	}
}

// caughtUp records the completion of a read that a quorum has confirmed since the start.
func (g *Group) caughtUp() {
	c := &g.catchUp
	if c.done.Swap(true) {
		return
	}
	g.endReads(c.waiting, g.Executed(), nil)
	c.waiting = nil
}

// Behind says why this member may reflect less than it has shown before it was started. It returns nil if that
// cannot be, and from then on always; Monotonic reads need not wait then.
func (g *Group) Behind() error {
	c := &g.catchUp
	if c.done.Load() { // first, because each serializable read of a server calls Behind
		return nil
	}
	executed, to := g.Executed(), raft.Index(c.to.Load())
	switch {
	case g.leader.Load() == 0:
		return errorf("%w: this member has not learned the commit index since its start, and could serve stale "+
			"reads", ErrNoLeader)
	case executed < to:
		return fmt.Errorf("balsa: this member is catching up after its start: it has applied entry %d, and could "+
			"serve stale reads until entry %d", executed, to)
	}
	return errNotLearned
}
