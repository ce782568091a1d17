// Package guided runs simulations step by step for the playground, and lets the caller act between two steps.
//
// It does not import package sim, whose support for applications' state machines would make a browser load TLS and
// package testing, too.
package guided

import (
	"errors"
	"iter"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/hand"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/sim/whole"
)

// Run is a simulation that advances only when Step is called. The same actions after the same steps give the same run.
// Options.Trace receives the events as they happen.
type Run struct {
	w    *cluster.World
	next func() (struct{}, bool)
	stop func()
	over bool
}

// Start creates the same run as whole.Run, paused before its first step.
func Start(o plan.Options) (*Run, error) {
	return start(o, plan.Attempt{}, func(w *cluster.World) { whole.Play(w) })
}

// StartCalm creates an endless run of o.Members members, with no faults and no client calls except those from Do.
func StartCalm(o plan.Options) (*Run, error) {
	o.Without, _ = plan.ParseDecisions("calls")
	return start(o, plan.Attempt{Calm: true}, func(w *cluster.World) {
		hand.Prepare(w)
		for _, m := range w.Members {
			m.Restart()
		}
		var tick func()
		tick = func() { w.After(plan.Tick, tick) } // time must advance even when all members are down
		tick()
		w.Run(1<<63-1, nil)
	})
}

// errClosed unwinds the stack of a closed run.
var errClosed = errors.New("the run was closed")

func start(o plan.Options, a plan.Attempt, play func(*cluster.World)) (*Run, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	g := &Run{w: whole.New(o, a, nil)}
	g.next, g.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if r := recover(); r != nil && r != errClosed {
				panic(r)
			}
		}()
		g.w.Pause = func() {
			if !yield(struct{}{}) {
				panic(errClosed)
			}
		}
		play(g.w)
	})
	return g, nil
}

// Step runs the next event. It reports false if the run is over.
func (g *Run) Step() bool {
	if !g.over {
		_, more := g.next()
		g.over = !more
	}
	return !g.over
}

// Do performs an action between two steps: see Deeds. If it returns an error, the action had no effect.
func (g *Run) Do(action string) error {
	switch {
	case g.over || g.w.Failure != nil:
		return errors.New("the run is over")
	case !g.w.Chaos && !g.w.Attempt.Calm:
		return errors.New("all faults have been healed, and the run shows whether the cluster recovers:" +
			" go back, and act earlier")
	}
	return hand.Do(g.w, action)
}

// Deeds returns the names and meanings of the actions that Do accepts. The target follows the name: kill.n2, cut.n1/n2,
// lose.17.
func Deeds() []plan.Name { return hand.Names() }

// Now returns the simulated time, Steps the number of steps so far, and Trace the hash of all events.
func (g *Run) Now() time.Duration { return g.w.Now }
func (g *Run) Steps() uint64      { return g.w.Steps }
func (g *Run) Trace() uint64      { return g.w.Trace }

// Failure returns the violation, or nil.
func (g *Run) Failure() *record.Violation { return g.w.Failure }

// Close ends the run.
func (g *Run) Close() { g.stop() }
