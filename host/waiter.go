package host

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// waiter is a call that waits for something that its group does: a Transfer, a MembersChange, a drain. The shard
// owns it from begin to end.
//
// Every waiter ends. Whatever stops a group or the host also ends the waiters that the group has, and those that
// are still in the shard's inbox. A new kind of waiter only needs its type, and Group.wait to hand it over.
//
// Two kinds of calls are no waiters:
//
//   - A Proposal is ended by the applier, or by its caller, and not by the shard. It waits in Group.waiting.
//   - A Read is one of thousands. It waits together with others, in a list that says what for. See readers.
type waiter interface {
	// begin is called when the shard takes the call in. The call may end at once.
	begin(g *Group)
	// tick is called with each tick from then on.
	tick(g *Group)
	// end ends the call, once. err is nil if what the call waits for has come.
	end(err error)
	// ended reports whether the call has ended.
	ended() bool
}

// ending is what a waiter's caller sees of its end. Each kind of waiter embeds one.
type ending struct {
	done chan struct{}
	err  error // written before done is closed
}

func newEnding() ending { return ending{done: make(chan struct{})} }

func (e *ending) end(err error) {
	e.err = err
	close(e.done)
}

func (e *ending) ended() bool {
	select {
	case <-e.done:
		return true
	default:
		return false
	}
}

// wait hands a waiter to the shard.
func (g *Group) wait(w waiter) {
	if !g.host.shard.inbox.Put(input{kind: inputWaiter, group: g, waiter: w}, 0, 0) {
		w.end(ErrClosed)
	}
}

// beginWaiter takes a waiter in. Called by the shard, as all that follows.
func (g *shardSide) beginWaiter(w waiter) {
	w.begin(g.Group)
	if !w.ended() {
		g.waiters = append(g.waiters, w)
	}
}

// waitersOf yields the waiters of one kind that have not ended. They may end meanwhile.
func waitersOf[W waiter](g *Group) iter.Seq[W] {
	return func(yield func(W) bool) {
		for _, w := range g.onShard.waiters {
			if w, ok := w.(W); ok && !w.ended() && !yield(w) {
				return
			}
		}
	}
}

// tickWaiters lets a tick pass for the waiters, and drops those that have ended.
func (g *shardSide) tickWaiters() {
	for w := range waitersOf[waiter](g.Group) {
		w.tick(g.Group)
	}
	g.waiters = slices.DeleteFunc(g.waiters, waiter.ended)
}

// endWaiters ends all waiters.
func (g *shardSide) endWaiters(err error) {
	for w := range waitersOf[waiter](g.Group) {
		w.end(err)
	}
	g.waiters = nil
}

// Transfer is an attempt to hand the lead over (thesis §3.10). Use it once.
type Transfer struct {
	ending
	to raft.NodeID

	// Owned by the shard.
	term  raft.Term // in which it started
	ticks int       // since then
}

// Transfer asks this member, which leads, to hand the lead over to another member; if to is zero, it chooses one,
// and another if that fails. The outcome comes with Done, within two election timeouts.
func (g *Group) Transfer(to raft.NodeID) *Transfer {
	t := &Transfer{ending: newEnding(), to: to}
	g.wait(t)
	return t
}

// Done is closed when another member leads, when it is certain that this member goes on, or when no leader has
// been known for too long.
func (t *Transfer) Done() <-chan struct{} { return t.done }

// Err says, after Done, why leadership was not transferred; nil if it was.
func (t *Transfer) Err() error { return t.err }

func (t *Transfer) begin(g *Group) {
	if err := g.onShard.raft.TransferLeadership(t.to); err != nil {
		t.end(err)
		return
	}
	t.term = g.onShard.raft.Term()
}

// tick gives up a transfer whose end this member does not hear of: it has given up the lead, and no message says
// who leads.
func (t *Transfer) tick(g *Group) {
	if t.ticks++; t.ticks >= 2*g.onShard.raft.ElectionTicks() {
		t.end(errorf("%w: this member has stepped down, and knows no new leader", ErrNoLeader))
	}
}

// followTransfers ends the transfers that an event shows to have come to an end.
func (g *Group) followTransfers(e raft.Event) {
	for t := range waitersOf[*Transfer](g) {
		t.follow(e)
	}
}

// follow ends the transfer if the event says that it is over. An event of the transfer's own term, or of an
// earlier one, may be older than the transfer: it may say that this member was elected, or that it followed
// another leader until then.
func (t *Transfer) follow(e raft.Event) {
	switch {
	case e.Kind == raft.EventTransferEnded:
		t.end(fmt.Errorf("balsa: member %x did not take over: it is unreachable, too slow or without state; this "+
			"member remains the leader", uint64(e.Node)))
	case e.Term <= t.term:
	case e.Kind == raft.EventLeader:
		t.end(errors.New("balsa: this member stepped down, and was elected again"))
	case e.Kind == raft.EventFollower && e.Node != 0:
		t.end(nil)
	}
}
