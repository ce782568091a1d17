package scene

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// absence is the state of demandReplaced: a member is away while the disks of others are replaced.
type absence struct {
	w        *cluster.World
	away     *cluster.Member
	learner  bool              // away is a learner
	replaced []*cluster.Member // they lead, one after the other
}

// demandReplaced checks that a member follows leaders whose disks were replaced while it was away.
//
// While member A is away, member B is removed and rejoins under the same ID with an empty directory. When A returns, B
// leads, and A still has B's lost directory on record. Random faults rarely produce this, and if they do, another
// leader soon takes over.
func demandReplaced(w *cluster.World) {
	a := drawAbsence(w)
	if a == nil {
		return
	}
	w.Logf("n%d is away, and the disks of %d others are to be replaced", a.away.ID, len(a.replaced))
	if w.Chance(300) {
		a.away.Die(cluster.Death{})
	} else {
		w.Network.LeaveAlone(a.away)
	}
	for _, m := range a.replaced {
		if w.Failure == nil {
			replaceDisk(w, m)
		}
	}
	if w.Failure != nil || !transferTo(w, a.replaced[0]) {
		return
	}
	inTurn := w.Chance(500)
	if inTurn {
		dropOnSend(w, appendReplies(a.away))
	}
	w.Network.Heal()
	a.away.Restart()
	a.follows(a.replaced[0], 20*w.Knobs.ElectionTimeout())
	w.ReachIf(record.LearnerLed, w.Failure == nil && a.learner)
	if w.Failure == nil && inTurn {
		a.demandInTurn()
	}
	clearFilters(w)
}

// drawAbsence draws which member is away and whose disks are replaced. The rest is a quorum, even when one of these has
// just been removed. It returns nil if there are too few members.
func drawAbsence(w *cluster.World) *absence {
	leader, voters := w.Leader(), check.Voters(w)
	a := &absence{w: w, learner: w.Chance(400)}
	if len(voters) < 4 || w.Chance(300) {
		a.away = newcomer(w)
	}
	for _, i := range w.Rand.Perm(len(voters)) {
		switch m := voters[i]; {
		case m == leader:
		case a.away == nil && len(voters) > 3:
			a.away = m
		case len(a.replaced) < 2:
			a.replaced = append(a.replaced, m)
		}
	}
	a.replaced = a.replaced[:min(len(a.replaced), loop.Pick(w.Rand, 1, 2, 2))]
	if a.away == nil {
		return nil
	}
	demandMembers(w, a.withAway)
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), a.isInformed)
	leader = w.Leader()
	if w.Failure != nil || !a.isInformed() || leader == nil || leader == a.away || slices.Contains(a.replaced, leader) {
		return nil
	}
	return a
}

// withAway returns want plus the member that will be away.
func (a *absence) withAway(want []raft.Member) []raft.Member {
	member := raft.Member{ID: a.away.ID, Suffrage: raft.Voter}
	if a.learner {
		member.Suffrage = raft.Learner
	}
	return append(without(a.away, want), member)
}

// isInformed reports whether the member that will be away knows enough to follow a leader afterwards. It must know that
// it is a member: otherwise it would stop while it is away. It must know the others' current directories. And it must
// know a voter whose disk is not replaced, because such a voter has to confirm the new leaders' incarnations.
func (a *absence) isInformed() bool {
	if !a.away.Up {
		return false
	}
	own := a.away.Group.Configuration()
	if !check.CheckerOf(a.w).IsMember(own.Configuration, a.away.ID) {
		return false
	}
	staysAndIsKnown := func(m *cluster.Member) bool {
		member, _ := own.Member(m.ID)
		return m != a.away && !slices.Contains(a.replaced, m) && own.IsVoter(m.ID) && check.MayBe(m, member)
	}
	return slices.ContainsFunc(check.Voters(a.w), staysAndIsKnown) &&
		!slices.ContainsFunc(a.replaced, func(m *cluster.Member) bool {
			member, _ := own.Member(m.ID)
			return member.Incarnation != m.Identity.Incarnation
		})
}

// follows checks that the returned member follows the leader within the timeout. It reports false if it does not, or if
// the leader changes first.
func (a *absence) follows(leader *cluster.Member, timeout time.Duration) bool {
	w := a.w
	following := func() bool {
		s, ls := a.away.Group.Status(), leader.Group.Status()
		return s.Leader == leader.ID && s.Term == ls.Term
	}
	w.Run(w.Now+timeout, func() bool { return w.Leader() != leader || a.away.Up && following() })
	if w.Failure != nil || w.Leader() != leader {
		return false
	}
	if !a.away.Up || !following() {
		w.Fail("Liveness", "n%d leads with a replaced disk, and n%d, which was away meanwhile,"+
			" does not follow it for %v: %v; %v", leader.ID, a.away.ID, timeout, a.away, leader)
	}
	return w.Failure == nil
}

// demandInTurn checks that the returned member follows the first leader immediately when that one leads again after
// another: its incarnation has been confirmed before. The member's AppendEntries replies are dropped, so its log never
// changes.
func (a *absence) demandInTurn() {
	w, first, second := a.w, a.replaced[0], a.replaced[len(a.replaced)-1]
	if first == second {
		voters := check.Voters(w)
		for _, i := range w.Rand.Perm(len(voters)) {
			if m := voters[i]; m != first && m != a.away {
				second = m
			}
		}
	}
	if !transferTo(w, second) || !a.follows(second, 20*w.Knobs.ElectionTimeout()) || !transferTo(w, first) {
		return
	}
	soon := time.Duration(w.Knobs.Raft.ElectionTicks) * plan.Tick * 2 / 5 // before its election timer can fire
	w.ReachIf(record.LedInTurn, a.follows(first, soon) && len(a.replaced) > 1)
}
