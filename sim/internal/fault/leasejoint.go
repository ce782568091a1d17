package fault

import (
	"slices"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// AttackJointLease sometimes attacks a leader for its lease when its configuration has become joint.
//
// A leader that has just started to replace voters may hear a majority of the new voters, and those may be less than
// a majority of the old ones. The other old voters have not heard of the change, and elect another leader as soon
// as their promises have ended. So the leader is left alone with as few members as are a majority of the new
// voters.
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
		beginAttack(w, d, m)
		w.Tell("n%d is besieged for its lease in a joint configuration", m.ID)
		w.Reach(record.JointLeaseAttacked)
		Nemeses.Of(w).undisturbedUntil = w.Now + attackLasts(w)
		setClocks(w, m, true)
		w.Network.CutBetween(side)
		w.Network.SeveredAt = w.Now // the change is on its way to members that are not to hear of it
		w.Network.QuickUntil = w.Now + attackLasts(w)
		mendAfter(w, attackLasts(w))
		for _, o := range w.Members {
			if !side[o.ID] {
				w.After(loop.Between(w.Rand, 0, 2*cluster.LatencyAttack), func() { w.Network.Rumour(o, m.ID) })
			}
		}
	})
}

// newMajority returns m with as few others as are a majority of the new voters; nil if the rest are no majority of
// the old voters.
func newMajority(w *cluster.World, m *cluster.Member, cfg raft.Configuration) map[raft.NodeID]bool {
	side := map[raft.NodeID]bool{m.ID: true}
	newVoters := raft.Configuration{Members: make([]raft.Member, len(cfg.Members))}
	for i, o := range cfg.Members {
		o.Old = raft.NonMember
		newVoters.Members[i] = o
	}
	onSide := func(id raft.NodeID) bool { return side[id] && w.Member(id).Up && !w.Member(id).Paused() }
	for _, wasVoter := range []bool{false, true} { // voters that were none before come first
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

// replaceVoter has a spare server replace a voter, in one step, so that the configuration becomes joint.
// It reports whether the leader m is asked for that.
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
		w.Network.QuickUntil = w.Now + attackLasts(w)
		operator.WishFor(m, append(want, raft.Member{ID: spare.ID, Suffrage: raft.Voter}), false, 0)
		return true
	}
	return false
}
