package host

import "errors"

// A group that leaves its host stops as if its process had exited: the log is kept, and unwritten entries were never
// acknowledged. But the process keeps running, and the group may be joined again. So it has left only when no part has
// any work left for it. Otherwise a late save could reach the log after the next Join has read it.
//
// To detect that, a drain barrier passes through the queue of each part. The order ensures that no part gets work for
// the group after the barrier:
//
//	shard, receiver, applier, snapshotter, sender, writer
//
// The shard stops the group first. From then on the parts drop all work for it.

// ErrLeft is returned by the calls of a group once Leave has been called.
var ErrLeft = errors.New("balsa: this host has left the group; its data is kept")

// Leaving is a call of Group.Leave.
type Leaving struct {
	future
	group     *Group
	nextEpoch uint64 // of its core; the shard sets it before the barrier starts
}

// Leave stops the group on this host. Its calls fail with ErrLeft, and its data is kept. It is still a member: to
// remove it, change the membership first. A leader should first transfer leadership (Transfer), and let its proposals
// complete (Drain).
//
// The group has left when Done is closed. Its state machine is not called after that, and the group can be joined
// again, in this process or another. A restore or a snapshot is interrupted; a blocked state machine blocks Leave. A
// second Leave returns the same Leaving.
func (g *Group) Leave() *Leaving {
	l := &Leaving{future: newFuture(), group: g}
	if !g.leaving.CompareAndSwap(nil, l) {
		return g.leaving.Load()
	}
	h := g.host
	h.registry.leave(l)
	if err := h.Err(); err != nil { // its parts have stopped
		h.registry.failLeaving(err)
	}
	if !h.shard.inbox.Put(input{kind: inputLeave, group: g}, 0, 0) {
		h.registry.failLeaving(ErrClosed)
	}
	return l
}

// Done is closed when the group has left, or when the host has stopped.
func (l *Leaving) Done() <-chan struct{} { return l.done }

// Err returns, after Done, nil if the group has left, and otherwise the reason.
func (l *Leaving) Err() error { return l.err }
