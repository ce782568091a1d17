package host

import (
	"iter"
	"slices"

	"github.com/balsa-raft/balsa/internal/recording"
)

// startWaiter starts and registers a waiter.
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

// recordRequest is a waiter that passes a tape to the core, and completes immediately.
type recordRequest struct{ tape *recording.Tape }

func (t recordRequest) start(g *shardGroup) { g.raft.Record(t.tape) }
func (t recordRequest) tick(*shardGroup)    {}
func (t recordRequest) complete(err error)  { t.tape.End(err) }
func (t recordRequest) isDone() bool        { return true }
