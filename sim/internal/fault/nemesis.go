package fault

import (
	"time"

	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// nemesis is how far the faults of a run have come.
type nemesis struct {
	turns    int   // that the nemesis had
	ambushes int   // that were numbered; see nextAmbush
	Plot     *plot // nil: none is in progress

	// undisturbedUntil is when an attack that takes several steps is over. The nemesis draws nothing that strikes
	// before.
	undisturbedUntil time.Duration
}

// Nemeses has the nemesis of each run.
var Nemeses = cluster.NewNote[nemesis]()

// Nemesis makes something go wrong now and then, until everything is mended. Each turn draws from a source of its
// own.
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
			strike(w, plan.Decision{Source: plan.SourceNemesis, Number: turn}, nil)
			Nemesis(w)
		})
	})
}

// strike draws one of the run's faults, and lets it strike m; or a victim, if m is nil. It does nothing if d is
// left out.
func strike(w *cluster.World, d plan.Decision, m *cluster.Member) {
	var of []plan.Faults
	for _, f := range plan.FaultsOfMembers {
		if w.Knobs.Drawn.Has(f) {
			of = append(of, f)
		}
	}
	if len(of) == 0 {
		return
	}
	f := of[w.Rand.IntN(len(of))]
	if m == nil {
		m = victim(w)
	}
	if !w.Knobs.Faults.Has(f) || w.LeavesOut(d) || w.Now < Nemeses.Of(w).undisturbedUntil {
		return
	}
	tellStrike(w, d, f, m)
	harms[f](w, m)
}

// tellStrike writes into the run's story and trace that a fault strikes a member, by the decision d.
func tellStrike(w *cluster.World, d plan.Decision, f plan.Faults, m *cluster.Member) {
	w.Tell("fault %v, %v, on n%d", d, f, m.ID)
	w.Record(record.TraceLine{Kind: record.TraceFault, Node: m.ID, What: f.String(), Text: d.String()})
}

// victim is the leader, as often as the seed says, or any member.
func victim(w *cluster.World) *cluster.Member {
	if w.Rand.IntN(100) < w.Knobs.OnLeader {
		if m := w.Leader(); m != nil {
			return m
		}
	}
	return w.Members[w.Rand.IntN(len(w.Members))]
}

// sometime lets a fault strike once, at a moment that is drawn from the whole run.
func sometime(w *cluster.World, f plan.Faults, strikes func()) {
	d := nextAmbush(w)
	w.With(w.Stream(plan.OfAmbush, uint64(d.Number), 0), func() {
		if at := loop.Between(w.Rand, 0, w.Knobs.Duration); w.Knobs.Faults.Has(f) && !w.LeavesOut(d) {
			w.After(at, strikes)
		}
	})
}

// AddFaults lets the faults strike that the run's options add to what the seed decides. What each draws depends on
// itself alone, so any of them can be left out, and the others stay as they are.
func AddFaults(w *cluster.World, all []plan.Added) {
	for _, a := range all {
		w.With(w.Stream(plan.OfAdded, uint64(a.At), uint64(a.Fault)<<8|uint64(a.Member)), func() {
			w.After(a.At, func() {
				if w.Chaos {
					strikeAdded(w, a)
				}
			})
		})
	}
}

func strikeAdded(w *cluster.World, a plan.Added) {
	m := w.Members[(int(a.Member)-1)%len(w.Members)]
	w.Report.Faults++
	w.Tell("fault %v, added, on n%d", a, m.ID)
	w.Record(record.TraceLine{Kind: record.TraceFault, Node: m.ID, What: a.Fault.String(), Text: a.String()})
	harms[a.Fault](w, m)
}

// later does f after a delay, if things may still go wrong then, and if the process that runs at m now still runs.
func later(m *cluster.Member, delay time.Duration, f func()) {
	w, incarnation := m.W, m.Incarnation
	w.After(delay, func() {
		if w.Chaos && m.Up && m.Incarnation == incarnation {
			f()
		}
	})
}
