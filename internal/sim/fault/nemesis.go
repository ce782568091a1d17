package fault

import (
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
)

// nemesis is the state of a run's fault injection.
type nemesis struct {
	turns    int   // nemesis turns so far
	ambushes int   // ambushes numbered so far; see nextAmbush
	Plot     *plot // nil if none is in progress

	// undisturbedUntil is the end of a multi-step attack. The nemesis injects no faults before then.
	undisturbedUntil time.Duration
}

// Nemeses has the nemesis of each run.
var Nemeses = cluster.NewNote[nemesis]()

// Nemesis injects random faults at random intervals, until the fault phase ends. Each turn has its own random source.
func Nemesis(w *cluster.World) {
	run := Nemeses.Of(w)
	run.turns++
	turn := run.turns
	w.With(w.Stream(plan.OfNemesis, uint64(turn), 0), func() {
		w.After(loop.Between(w.Rand, 0, 2*w.Knobs.FaultEvery), func() {
			if !w.Chaos {
				return
			}
			if m := w.Members[w.Rand.IntN(len(w.Members))]; w.Chance(200) && m.Up {
				check.CheckerOf(w).Audit(m)
			}
			injectRandom(w, plan.Decision{Source: plan.SourceNemesis, Number: turn}, nil)
			Nemesis(w)
		})
	})
}

// injectRandom draws one of the run's faults, and injects it into m, or into a random victim if m is nil. It does
// nothing if decision d is omitted.
func injectRandom(w *cluster.World, d plan.Decision, m *cluster.Member) {
	var faults []plan.Faults
	for _, f := range plan.FaultsOfMembers {
		if w.Knobs.Drawn.Has(f) {
			faults = append(faults, f)
		}
	}
	if len(faults) == 0 {
		return
	}
	f := faults[w.Rand.IntN(len(faults))]
	if m == nil {
		m = victim(w)
	}
	if !w.Knobs.Faults.Has(f) || w.LeavesOut(d) || w.Now < Nemeses.Of(w).undisturbedUntil {
		return
	}
	logFault(w, d, f, m)
	injectors[f](w, m)
}

// logFault records in the run's story and trace that decision d injects a fault into a member.
func logFault(w *cluster.World, d plan.Decision, f plan.Faults, m *cluster.Member) {
	w.Logf("fault %v, %v, on n%d", d, f, m.ID)
	w.Record(record.TraceLine{Kind: record.TraceFault, Node: m.ID, What: f.String(), Text: d.String()})
}

// victim picks the leader with the probability that the seed sets, and otherwise a random member.
func victim(w *cluster.World) *cluster.Member {
	if w.Rand.IntN(100) < w.Knobs.OnLeader {
		if m := w.Leader(); m != nil {
			return m
		}
	}
	return w.Members[w.Rand.IntN(len(w.Members))]
}

// sometime calls inject once, at a random time in the fault phase.
func sometime(w *cluster.World, f plan.Faults, inject func()) {
	d := nextAmbush(w)
	w.With(w.Stream(plan.OfAmbush, uint64(d.Number), 0), func() {
		if at := loop.Between(w.Rand, 0, w.Knobs.Duration); w.Knobs.Faults.Has(f) && !w.LeavesOut(d) {
			w.After(at, inject)
		}
	})
}

// AddFaults schedules the faults that the run's options add to those of the seed. Each has its own random source, so
// omitting one does not change the others.
func AddFaults(w *cluster.World, all []plan.Added) {
	for _, a := range all {
		w.With(w.Stream(plan.OfAdded, uint64(a.At), uint64(a.Fault)<<8|uint64(a.Member)), func() {
			w.After(a.At, func() {
				if w.Chaos {
					injectAdded(w, a)
				}
			})
		})
	}
}

func injectAdded(w *cluster.World, a plan.Added) {
	m := w.Members[(int(a.Member)-1)%len(w.Members)]
	w.Report.Faults++
	w.Logf("fault %v, added, on n%d", a, m.ID)
	w.Record(record.TraceLine{Kind: record.TraceFault, Node: m.ID, What: a.Fault.String(), Text: a.String()})
	injectors[a.Fault](w, m)
}

// later calls f after a delay, if the fault phase continues and m's current process is still running.
func later(m *cluster.Member, delay time.Duration, f func()) {
	w, incarnation := m.W, m.Incarnation
	w.After(delay, func() {
		if w.Chaos && m.Up && m.Incarnation == incarnation {
			f()
		}
	})
}
