package host

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// waiter is a call that waits for an event in its group: a Transfer, a MembersChange, a drain. The shard owns it from
// start to completion.
//
// Every waiter completes. Whatever stops a group or the host also fails the group's waiters, including those that are
// still in the shard's inbox. A new kind of waiter only needs its type, and a call of Group.wait.
//
// Two kinds of calls are not waiters:
//
//   - A Proposal is completed by the applier or by its caller, not by the shard. It waits in Group.waiting.
//   - Reads come in thousands, so they wait in batches, with one list for each stage. See readers.
type waiter interface {
	// start is called when the shard takes the call from its inbox. The call may complete immediately.
	start(g *shardGroup)
	// tick is called with each tick from then on.
	tick(g *shardGroup)
	// complete completes the call, once. err is nil on success.
	complete(err error)
	// isDone reports whether the call has completed.
	isDone() bool
}

// future is the result of a waiter, as its caller sees it. Each kind of waiter embeds one.
type future struct {
	done chan struct{}
	err  error // written before done is closed
}

func newFuture() future { return future{done: make(chan struct{})} }

func (e *future) complete(err error) {
	e.err = err
	close(e.done)
}

func (e *future) isDone() bool {
	select {
	case <-e.done:
		return true
	default:
		return false
	}
}

// wait passes a waiter to the shard.
func (g *Group) wait(w waiter) {
	if !g.host.shard.inbox.Put(input{kind: inputWaiter, group: g, waiter: w}, 0, 0) {
		w.complete(ErrClosed)
	}
}

// startWaiter starts and registers a waiter. Called by the shard, like the functions below.
func (g *shardGroup) startWaiter(w waiter) {
	w.start(g)
	if !w.isDone() {
		g.waiters = append(g.waiters, w)
	}
}

// waitersOf yields the pending waiters of one type. They may complete during the iteration.
func waitersOf[W waiter](g *shardGroup) iter.Seq[W] {
	return func(yield func(W) bool) {
		for _, w := range g.waiters {
			if w, ok := w.(W); ok && !w.isDone() && !yield(w) {
				return
			}
		}
	}
}

// tickWaiters ticks the waiters, and drops those that have completed.
func (g *shardGroup) tickWaiters() {
	for w := range waitersOf[waiter](g) {
		w.tick(g)
	}
	g.waiters = slices.DeleteFunc(g.waiters, waiter.isDone)
}

// failWaiters fails all waiters.
func (g *shardGroup) failWaiters(err error) {
	for w := range waitersOf[waiter](g) {
		w.complete(err)
	}
	g.waiters = nil
}

// Transfer is a leadership transfer (thesis §3.10). Use it once.
type Transfer struct {
	future
	to raft.NodeID

	// Owned by the shard.
	term  raft.Term // the term in which it started
	ticks int       // ticks since the start
}

// Transfer transfers leadership from this member to another. If to is zero, the leader chooses the target, and tries
// another if that fails. Done is closed within two election timeouts.
func (g *Group) Transfer(to raft.NodeID) *Transfer {
	t := &Transfer{future: newFuture(), to: to}
	g.wait(t)
	return t
}

// Done is closed when another member leads, when it is certain that this member remains the leader, or when no leader
// has been known for too long.
func (t *Transfer) Done() <-chan struct{} { return t.done }

// Err returns, after Done, nil if leadership was transferred, and otherwise the reason.
func (t *Transfer) Err() error { return t.err }

func (t *Transfer) start(g *shardGroup) {
	if err := g.raft.TransferLeadership(t.to); err != nil {
		t.complete(err)
		return
	}
	t.term = g.raft.Term()
}

// tick times out a transfer whose result this member never learns: it has stepped down, and no message names the new
// leader.
func (t *Transfer) tick(g *shardGroup) {
	t.ticks++
	if t.ticks >= 2*g.raft.ElectionTicks() {
		t.complete(errorf("%w: this member has stepped down, and knows no new leader", ErrNoLeader))
	}
}

// updateTransfers completes the transfers that an event decides.
func (g *shardGroup) updateTransfers(e raft.Event) {
	for t := range waitersOf[*Transfer](g) {
		t.update(e)
	}
}

// update completes the transfer if the event decides it. An event of the transfer's own term, or of an earlier one, may
// predate the transfer: it may report that this member was elected, or that it followed another leader until then.
func (t *Transfer) update(e raft.Event) {
	switch {
	case e.Kind == raft.EventTransferEnded:
		t.complete(fmt.Errorf("balsa: member %x did not take over: it is unreachable, too slow or without state; this "+
			"member remains the leader", uint64(e.Node)))
	case e.Term <= t.term:
	case e.Kind == raft.EventLeader:
		t.complete(errors.New("balsa: this member stepped down, and was elected again"))
	case e.Kind == raft.EventFollower && e.Node != 0:
		t.complete(nil)
	}
}
