// Package guided runs simulations step by step, and lets the caller act between two steps. This package is an
// implementation detail: it serves the playground. Its API is kept compatible, but is not extended.
//
// It does not import package sim, which knows the state machines of embedders. With those a browser would have to load
// TLS and package testing, too.
package guided

import (
	"errors"
	"iter"
	"time"

	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/hand"
	"github.com/balsa-raft/balsa/sim/internal/whole"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// Run goes on only when it is told to. It is the same run each time that the same is done after the same steps.
// Options.Trace takes what happens, as it happens.
type Run struct {
	w    *cluster.World
	next func() (struct{}, bool)
	stop func()
	over bool
}

// Begin starts the run that sim.Run plays. Nothing has happened yet.
func Begin(o plan.Options) (*Run, error) {
	return begin(o, plan.Attempt{}, func(w *cluster.World) { whole.Play(w) })
}

// BeginCalm starts a run of o.Members servers in which nothing goes wrong and no client asks, unless Do says so. It
// has no end.
func BeginCalm(o plan.Options) (*Run, error) {
	o.Without, _ = plan.ParseDecisions("calls")
	return begin(o, plan.Attempt{Calm: true}, func(w *cluster.World) {
		hand.Begin(w)
		for _, m := range w.Members {
			m.Restart()
		}
		var passes func()
		passes = func() { w.After(plan.Tick, passes) } // time goes on when all members are down, too
		passes()
		w.Run(1<<63-1, nil)
	})
}

// errLeft unwinds a run that nobody follows any more.
var errLeft = errors.New("the run is left")

func begin(o plan.Options, a plan.Attempt, play func(*cluster.World)) (*Run, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	g := &Run{w: whole.New(o, a, nil)}
	g.next, g.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if r := recover(); r != nil && r != errLeft {
				panic(r)
			}
		}()
		g.w.Pause = func() {
			if !yield(struct{}{}) {
				panic(errLeft)
			}
		}
		play(g.w)
	})
	return g, nil
}

// Step lets the next thing happen. It reports false if the run is over.
func (g *Run) Step() bool {
	if !g.over {
		_, goesOn := g.next()
		g.over = !goesOn
	}
	return !g.over
}

// Do does something to the run, between two steps: see Deeds. If that cannot be, the error says why, and nothing has
// happened.
func (g *Run) Do(deed string) error {
	switch {
	case g.over || g.w.Failure != nil:
		return errors.New("the run is over")
	case !g.w.Chaos && !g.w.Attempt.Calm:
		return errors.New("all faults have been healed, and the run shows whether the cluster recovers:" +
			" go back, and act earlier")
	}
	return hand.Do(g.w, deed)
}

// Deeds are the names and meanings of what Do can do. An object follows the name: kill.n2, cut.n1/n2, lose.17.
func Deeds() []plan.Name { return hand.Names() }

// Now returns the virtual time, Steps how much has happened, and Trace a hash of it.
func (g *Run) Now() time.Duration { return g.w.Now }
func (g *Run) Steps() uint64      { return g.w.Steps }
func (g *Run) Trace() uint64      { return g.w.Trace }

// Failure returns the property that does not hold, or nil.
func (g *Run) Failure() *record.Violation { return g.w.Failure }

// Close ends the run.
func (g *Run) Close() { g.stop() }
