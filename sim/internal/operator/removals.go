package operator

import (
	"slices"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
)

// Hosts that remove the group, with all that they have of it, and join it again. The members do not always know of it:
// the host may have been taken out of them before, or not.

// RemoveGroups has a host remove the group now and then, until everything is mended.
func RemoveGroups(w *cluster.World) {
	if w.Knobs.RemovalEvery > 0 {
		w.With(w.Stream(plan.OfRemovals, 1, 0), func() { removeNext(w) })
	}
}

func removeNext(w *cluster.World) {
	w.After(loop.Between(w.Rand, 0, 2*w.Knobs.RemovalEvery), func() {
		if !w.Chaos || w.Failure != nil {
			return
		}
		if m := w.Members[w.Rand.IntN(len(w.Members))]; mayRemove(m) {
			m.Tell("is to remove the group, and to join it again")
			begun := m.Disk.Durable.Last() > 0 // otherwise nobody might be left who knows the first members
			m.Removes, m.Joins = true, m.Joins || w.Chance(500) && begun
			if m.Up {
				m.Die(cluster.Death{Power: w.Chance(500), Keep: w.Rand.Float64()})
			}
			if l := w.Leader(); l != nil && w.Chance(400) {
				l.Die(cluster.Death{}) // perhaps it alone still has what m has acknowledged
			}
		}
		removeNext(w)
	})
}

// mayRemove reports whether the others can go on without what a member has. They must be a majority by each
// configuration that may be in force or was asked for, and none of them may lack what it had before.
func mayRemove(m *cluster.Member) bool {
	w, c := m.W, check.CheckerOf(m.W)
	if m.Identity == (host.Identity{}) || m.Standing == cluster.IsRefused || m.Shelf != nil || m.Wiped {
		return false
	}
	others := func(id raft.NodeID) bool { return id != m.ID }
	for _, o := range w.Members {
		at, _ := c.ConfigurationOnDisk(o)
		cannotCampaign := o.Joins && at == 0 && o.Disk.Durable.Last() > 0 // and rejects candidates with less
		if o != m && (o.Removes || c.LacksFormer(o) || cannotCampaign) {
			return false
		}
		for _, ch := range Requests.Of(o).Wishes {
			voters := check.VotersOf(ch.Want)
			if len(voters) > 0 && !cluster.Enough(raft.NewConfiguration(voters...), others) {
				return false
			}
		}
	}
	return !slices.ContainsFunc(c.MayBeInForce(), func(cfg raft.Configuration) bool {
		return !cluster.Enough(cfg, others)
	})
}

// StrikeRemoval lets many processes die in the middle of removing the group, or of joining it again.
func StrikeRemoval(m *cluster.Member) {
	w := m.W
	if !m.Removes || !w.Chaos {
		return
	}
	w.With(w.Stream(plan.OfRemovals, uint64(m.ID)+1, uint64(m.Incarnation)), func() {
		if w.Chance(600) {
			const operations = 30 // of a whole start, about
			death := cluster.Death{Power: w.Chance(500), Keep: w.Rand.Float64()}
			m.Strike = &cluster.Strike{In: 1 + w.Rand.IntN(operations), Death: &death}
		}
	})
}
