package whole

import (
	"runtime"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/sim/shrink"
)

// Run simulates one cluster and checks it. If a property is violated, the error is a *record.Violation, and the
// report covers the run up to that point.
func Run(o plan.Options) (*record.Report, error) {
	r, _, err := Attempt(o, plan.Attempt{}, nil)
	return r, err
}

// Shrink minimizes a failing run. It runs o, which must fail, and then tries smaller runs for about limit. It returns
// the smallest that fails for the same reason.
//
// It removes kinds of faults, clients, time, members, individual faults and client turns, and applies simplifications
// (delta debugging: Zeller and Hildebrandt, 2002). The smallest run may have a different seed, because with the same
// options some seeds fail sooner. If progress is not nil, it is called with the size of each smaller run. Shrink
// returns an error if o does not fail.
func Shrink(o plan.Options, limit time.Duration, progress func(shrink.Size)) (*shrink.Shrunk, error) {
	try := func(o plan.Options, a plan.Attempt) (*record.Report, record.Extent, error) { return Attempt(o, a, nil) }
	return shrink.Search(o, limit, progress, try, runtime.GOMAXPROCS(0))
}

// Attempt is Run for one attempt. If e is not nil, the members also run an application's state machines.
func Attempt(o plan.Options, a plan.Attempt, e cluster.Embedder) (r *record.Report, extent record.Extent, err error) {
	if err := o.Check(); err != nil {
		return nil, extent, err
	}
	if e == nil {
		return Play(New(o, a, nil))
	}
	r, err = e.Around(func() (r *record.Report, err error) {
		r, extent, err = Play(New(o, a, e))
		return r, err
	})
	return r, extent, err
}
