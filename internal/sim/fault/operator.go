package fault

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// injectMembershipChange requests a membership change on a member, and sometimes a second one soon after.
func injectMembershipChange(w *cluster.World, m *cluster.Member) {
	if !m.Up || len(m.Group.Status().Configuration.Members) == 0 {
		return
	}
	want := operator.DrawMembers(w, m)
	operator.Wish(m, want, w.Chance(100) && len(operator.Impaired(w)) == 0)
	if w.Chance(200) {
		w.After(loop.Between(w.Rand, 0, w.Knobs.ElectionTimeout()), func() {
			if m.Up && w.Chaos && len(m.Group.Status().Configuration.Members) > 0 {
				operator.Wish(m, operator.DrawMembers(w, m), false)
			}
		})
	}
}

// injectWipe wipes a member's data directory, if the cluster can tolerate that.
func injectWipe(w *cluster.World, m *cluster.Member) {
	if MayLose(w, m) {
		operator.Lose(m)
	}
}

// injectRecycle removes a member and adds it again with an empty directory. If that was done before, it may instead
// start the member on its old directory.
func injectRecycle(w *cluster.World, m *cluster.Member) {
	for _, i := range w.Rand.Perm(len(w.Members)) {
		if o := w.Members[i]; operator.CanStartOld(o) && w.Chance(700) {
			operator.StartOld(o)
			return
		}
	}
	leader := w.Leader()
	if leader == nil || operator.Changing(w) {
		return
	}
	want := operator.Wants(leader)
	i := slices.IndexFunc(want, func(of raft.Member) bool { return of.ID == m.ID })
	if i < 0 || m == leader && w.Chance(800) {
		i = w.Rand.IntN(len(want))
	}
	back := want[i]
	want = slices.Delete(want, i, i+1)
	isVoter := func(m raft.Member) bool { return m.Suffrage == raft.Voter }
	if len(operator.Lost(w)) > 0 || !slices.ContainsFunc(want, isVoter) {
		return
	}
	w.Strikes(plan.FaultRecycle, w.Member(back.ID))
	operator.Wish(leader, want, false)
	const attempts = 30 // until the operator gives up
	addAgain(w, back, attempts)
}

// addAgain adds a member with an empty directory once it is removed. Some time later its old directory may be started.
func addAgain(w *cluster.World, back raft.Member, attempts int) {
	timeout := w.Knobs.ElectionTimeout()
	w.After(loop.Between(w.Rand, 0, timeout/2), func() {
		m, leader := w.Member(back.ID), w.Leader()
		switch {
		case !w.Chaos || attempts == 0:
		case leader == nil || leader == m || !operator.Replaced(m) || operator.Changing(w):
			addAgain(w, back, attempts-1)
		default:
			operator.Recycle(m)
			operator.Wish(leader, append(operator.Wants(leader), back), false)
			w.After(loop.Between(w.Rand, 0, timeout), func() { operator.Install(m) })
			w.After(loop.Between(w.Rand, 2*timeout, 6*timeout), func() {
				if w.Chaos && operator.CanStartOld(m) {
					operator.StartOld(m)
				}
			})
		}
	})
}

// injectTransfer transfers leadership, or makes an invalid request: on a member that is not the leader, or for a target
// that does not exist.
func injectTransfer(w *cluster.World, m *cluster.Member) {
	if w.Knobs.Leases.Promise == 0 && w.Chance(600) {
		forceCampaign(w, w.Members[w.Rand.IntN(len(w.Members))])
		return
	}
	if leader := w.Leader(); leader != nil && w.Chance(800) {
		m = leader
	}
	if !m.Up {
		return
	}
	to := raft.NodeID(w.Rand.IntN(len(w.Members) + 1)) // zero: to any member
	if w.Chance(50) {
		to = raft.NodeID(len(w.Members) + 1 + w.Rand.IntN(3))
	}
	operator.Transfer(m, to)
}

// forceCampaign makes a follower campaign immediately, with a forged TimeoutNow. That skips pre-vote, and servers vote
// even if they hear a leader, which shows that safety depends on neither rule. Leases do depend on them, so this is
// done only in runs without leases.
func forceCampaign(w *cluster.World, m *cluster.Member) {
	if !m.Up {
		return
	}
	s := m.Group.Status()
	if s.Role != raft.Follower || s.Leader == 0 {
		return
	}
	w.Strikes(plan.FaultTransfer, m)
	w.Logf("n%d is told to stand for election, and n%d has not said so", m.ID, s.Leader)
	request := raft.TimeoutNow{Term: s.Term, LastLogIndex: s.LastIndex}
	m.Host.Receive(s.Leader, []wire.Packet{{Group: cluster.Group, Message: request}})
	m.Wake()
}
