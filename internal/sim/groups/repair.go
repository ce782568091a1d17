package groups

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// votersMin returns the minimum number of voters in a group. A host cannot be corrupted if one of its groups has fewer
// than three.
func votersMin(w *cluster.World) int {
	if w.Knobs.Drawn.Has(plan.FaultRot) {
		return 3
	}
	return 1
}

// Tolerate reports whether all groups tolerate the loss of a host's data.
func Tolerate(m *cluster.Member) bool {
	return !slices.ContainsFunc(runs.Of(m.W).groups, func(g *group) bool {
		p := g.on(m.ID)
		return p.wanted() && !p.mayRemove()
	})
}

// corruptHost corrupts a host while its groups are quiescent, and requires that it heals without client calls.
func (r *run) corruptHost(corrupt func(*cluster.Member)) {
	w := r.w
	m := loop.Pick(w.Rand, w.Members...)
	if corrupt(m); w.Chance(600) {
		m.Die(cluster.Death{Power: w.Chance(500)})
		m.Restart()
	}
	if w.Run(w.Now+w.Patience(), func() bool { return !m.Disk.Rotten }); m.Disk.Rotten {
		w.Fail("Liveness", "n%d does not heal: %v", m.ID, check.Unhealed(m))
	}
	r.recover()
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), nil)
}
