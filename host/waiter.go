package host

import (
	"iter"
	"slices"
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
func (g *Group) beginWaiter(w waiter) {
	w.begin(g)
	if !w.ended() {
		g.waiters = append(g.waiters, w)
	}
}

// waitersOf yields the waiters of one kind that have not ended. They may end meanwhile.
func waitersOf[W waiter](g *Group) iter.Seq[W] {
	return func(yield func(W) bool) {
		for _, w := range g.waiters {
			if w, ok := w.(W); ok && !w.ended() && !yield(w) {
				return
			}
		}
	}
}

// tickWaiters lets a tick pass for the waiters, and drops those that have ended.
func (g *Group) tickWaiters() {
	for w := range waitersOf[waiter](g) {
		w.tick(g)
	}
	g.waiters = slices.DeleteFunc(g.waiters, waiter.ended)
}

// endWaiters ends all waiters.
func (g *Group) endWaiters(err error) {
	for w := range waitersOf[waiter](g) {
		w.end(err)
	}
	g.waiters = nil
}
