package groups

import (
	"slices"

	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
)

// votersMin is the size of the smallest group. No host of a group with fewer than three voters could be corrupted.
func votersMin(w *cluster.World) int {
	if w.Knobs.Drawn.Has(plan.FaultRot) {
		return 3
	}
	return 1
}

// Tolerate reports whether all groups can do without what a host has stored.
func Tolerate(m *cluster.Member) bool {
	return !slices.ContainsFunc(runs.Of(m.W).groups, func(g *group) bool {
		p := g.on(m.ID)
		return p.wanted() && !p.mayRemove()
	})
}

// corruptHost corrupts a host while its groups are quiescent, and demands that it heals although no client calls.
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
