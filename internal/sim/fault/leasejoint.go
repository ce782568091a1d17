package fault

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// AttackJointLease sometimes attacks the lease of a leader that has just entered a joint configuration.
//
// A leader that has just started to replace voters may reach a majority of the new voters that is a minority of the old
// ones. The other old voters do not know of the change, and elect a new leader as soon as their promises expire. So the
// leader is partitioned with a minimal majority of the new voters.
func AttackJointLease(m *cluster.Member, s raft.Status) {
	w, attack := m.W, leaseAttacks.Of(m)
	if !s.Configuration.Joint() || s.Role != raft.Leader || attack.jointAt == s.Configuration.Index {
		return
	}
	attack.jointAt = s.Configuration.Index
	replaces := attack.replaces
	attack.replaces = false
	if !w.Chaos || m.Promise == 0 || s.CommitIndex >= attack.jointAt || !w.Knobs.Drawn.Has(plan.FaultUsurp) {
		return
	}
	if w.Now < w.Network.QuickUntil && !replaces {
		return // another attack is in progress
	}
	d := nextAmbush(w)
	w.With(w.Stream(plan.OfLeaseAttacks, uint64(d.Number), 0), func() {
		side := newMajority(w, m, s.Configuration.Configuration)
		if side == nil || !replaces && !w.Chance(800) || !w.Knobs.Faults.Has(plan.FaultUsurp) || w.LeavesOut(d) {
			return
		}
		startAttack(w, d, m)
		w.Logf("n%d is besieged for its lease in a joint configuration", m.ID)
		w.Reach(record.JointLeaseAttacked)
		Nemeses.Of(w).undisturbedUntil = w.Now + attackDuration(w)
		setClocks(w, m, true)
		w.Network.CutBetween(side)
		w.Network.SeveredAt = w.Now // drops the change that is in flight to the other side
		w.Network.QuickUntil = w.Now + attackDuration(w)
		mendAfter(w, attackDuration(w))
		for _, o := range w.Members {
			if !side[o.ID] {
				w.After(loop.Between(w.Rand, 0, 2*cluster.LatencyAttack), func() { w.Network.Rumour(o, m.ID) })
			}
		}
	})
}

// newMajority returns a minimal majority of the new voters, together with m. It returns nil unless the rest are a
// majority of the old voters.
func newMajority(w *cluster.World, m *cluster.Member, cfg raft.Configuration) map[raft.NodeID]bool {
	side := map[raft.NodeID]bool{m.ID: true}
	newVoters := raft.Configuration{Members: make([]raft.Member, len(cfg.Members))}
	for i, o := range cfg.Members {
		o.Old = raft.NonMember
		newVoters.Members[i] = o
	}
	onSide := func(id raft.NodeID) bool { return side[id] && w.Member(id).Up && !w.Member(id).Paused() }
	for _, wasVoter := range []bool{false, true} { // prefer voters that are new
		for _, o := range cfg.Members {
			if o.Suffrage == raft.Voter && (o.Old == raft.Voter) == wasVoter && !cluster.Enough(newVoters, onSide) {
				side[o.ID] = true
			}
		}
	}
	rest, old := 0, 0
	for _, o := range cfg.Members {
		if o.Old == raft.Voter {
			old++
			rest += cluster.Bit(!side[o.ID] && w.Member(o.ID).Up)
		}
	}
	if !cluster.Enough(newVoters, onSide) || rest <= old/2 {
		return nil
	}
	return side
}

// replaceVoter replaces a voter with a spare server in one change, so that the configuration becomes joint. It reports
// whether it requested that from the leader m.
func replaceVoter(w *cluster.World, m *cluster.Member) bool {
	s := m.Group.Status()
	if !w.Knobs.Faults.Has(plan.FaultMembers) || len(operator.Lost(w)) > 0 {
		return false
	}
	if len(operator.Requests.Of(m).Wishes) > 0 || !s.Configuration.AtRest() {
		return false
	}
	want := operator.Wants(m)
	for _, i := range w.Rand.Perm(len(w.Members)) {
		spare := w.Members[i]
		isSpare := func(o raft.Member) bool { return o.ID == spare.ID }
		if slices.ContainsFunc(want, isSpare) || !operator.MayComeBack(spare) {
			continue
		}
		voters := slices.DeleteFunc(s.Configuration.Voters(), func(id raft.NodeID) bool { return id == m.ID })
		leaves := voters[w.Rand.IntN(len(voters))]
		want = slices.DeleteFunc(want, func(o raft.Member) bool { return o.ID == leaves })
		operator.Install(spare)
		leaseAttacks.Of(m).replaces = true
		w.Network.QuickUntil = w.Now + attackDuration(w)
		operator.WishFor(m, append(want, raft.Member{ID: spare.ID, Suffrage: raft.Voter}), false, 0)
		return true
	}
	return false
}
