package host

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
