package operator

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// Hosts that remove the group with all its data, and join it again. The other members do not always know: the host may
// or may not have been removed from the configuration first.

// RemoveGroups makes a random host remove the group from time to time, until all faults are healed.
func RemoveGroups(w *cluster.World) {
	if w.Knobs.RemovalEvery > 0 {
		w.With(w.Stream(plan.OfRemovals, 1, 0), func() { scheduleRemoval(w) })
	}
}

func scheduleRemoval(w *cluster.World) {
	w.After(loop.Between(w.Rand, 0, 2*w.Knobs.RemovalEvery), func() {
		if !w.Chaos || w.Failure != nil {
			return
		}
		if m := w.Members[w.Rand.IntN(len(w.Members))]; mayRemove(m) {
			m.Logf("is to remove the group, and to join it again")
			m.Removes, m.Joins = true, m.Joins || w.Chance(500) && mayOmitInitialMembers(m)
			if m.Up {
				m.Die(cluster.Death{Power: w.Chance(500), Keep: w.Rand.Float64()})
			}
			if l := w.Leader(); l != nil && w.Chance(400) {
				l.Die(cluster.Death{}) // it may have the only other copy of what m has acknowledged
			}
		}
		scheduleRemoval(w)
	})
}

// mayOmitInitialMembers reports whether a member may rejoin without them. Before the bootstrap, no host might be left
// that knows them. And unless its log has recorded its incarnation, it could not vote until a leader has caught it up:
// a membership change could then leave no quorum to elect one.
func mayOmitInitialMembers(m *cluster.Member) bool {
	_, stored := check.CheckerOf(m.W).ConfigurationOnDisk(m)
	self, _ := stored.Member(m.ID)
	isRecorded := self.Incarnation == m.Identity.Incarnation
	return m.Disk.Durable.Last() > 0 && (isRecorded || !m.W.Knobs.Faults.Has(plan.FaultMembers))
}

// mayRemove reports whether the others can continue without a member's data. They must be a quorum in every
// configuration that may be in effect or was requested, and none of them may be missing entries that it once had.
func mayRemove(m *cluster.Member) bool {
	w, c := m.W, check.CheckerOf(m.W)
	if m.Identity == (host.Identity{}) || m.Standing == cluster.IsRejected || m.Shelf != nil || m.Wiped {
		return false
	}
	others := func(id raft.NodeID) bool { return id != m.ID }
	for _, o := range w.Members {
		at, _ := c.ConfigurationOnDisk(o)
		cannotCampaign := o.Joins && at == 0 && o.Disk.Durable.Last() > 0 // and rejects candidates with shorter logs
		if o != m && (o.Removes || c.IsBehindLostLog(o) || cannotCampaign) {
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

// StrikeRemoval often crashes a process while it removes the group or rejoins it.
func StrikeRemoval(m *cluster.Member) {
	w := m.W
	if !m.Removes || !w.Chaos {
		return
	}
	w.With(w.Stream(plan.OfRemovals, uint64(m.ID)+1, uint64(m.Incarnation)), func() {
		if w.Chance(600) {
			const operations = 30 // roughly the disk operations of one startup
			death := cluster.Death{Power: w.Chance(500), Keep: w.Rand.Float64()}
			m.Strike = &cluster.Strike{In: 1 + w.Rand.IntN(operations), Death: &death}
		}
	})
}
