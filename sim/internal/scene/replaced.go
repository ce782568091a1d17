package scene

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
	"github.com/balsa-raft/balsa/sim/record"
)

// absence is the situation of demandReplaced: a member is away while the disks of others are replaced.
type absence struct {
	w        *cluster.World
	away     *cluster.Member
	learner  bool              // away is one
	replaced []*cluster.Member // they lead, one after the other
}

// demandReplaced checks that a member follows leaders whose disks were replaced while it was away.
//
// While member A is away, member B is removed and comes back under its id with an empty directory. When A is back, B
// leads, and A still knows it with the directory that is lost. By chance all that seldom comes together, and then
// another leader soon follows.
func demandReplaced(w *cluster.World) {
	a := drawAbsence(w)
	if a == nil {
		return
	}
	w.Tell("n%d is away, and the disks of %d others are to be replaced", a.away.ID, len(a.replaced))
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
	if w.Failure != nil || !handLead(w, a.replaced[0]) {
		return
	}
	inTurn := w.Chance(500)
	if inTurn {
		losing(w, logReplies(a.away))
	}
	w.Network.Mend()
	a.away.Restart()
	a.follows(a.replaced[0], 20*w.Knobs.ElectionTimeout())
	w.ReachIf(record.LearnerLed, w.Failure == nil && a.learner)
	if w.Failure == nil && inTurn {
		a.demandInTurn()
	}
	letThrough(w)
}

// drawAbsence draws which member is away and whose disks are replaced. The rest is a majority, also when one of
// these has just been removed. It returns nil if there are too few members.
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

// withAway returns the members with the one that is to be away.
func (a *absence) withAway(want []raft.Member) []raft.Member {
	is := raft.Member{ID: a.away.ID, Suffrage: raft.Voter}
	if a.learner {
		is.Suffrage = raft.Learner
	}
	return append(without(a.away, want), is)
}

// isInformed reports whether the member that is to be away knows enough to be found again. It must know that it is
// a member: otherwise it would stop while it is away. It must know the others with their present directories. And it
// must know a voter whose disk is not replaced, because such a voter has to tell it with which directory the others
// lead.
func (a *absence) isInformed() bool {
	if !a.away.Up {
		return false
	}
	own := a.away.Group.Configuration()
	if !check.CheckerOf(a.w).IsMember(own.Configuration, a.away.ID) {
		return false
	}
	staysAndIsKnown := func(m *cluster.Member) bool {
		is, _ := own.Member(m.ID)
		return m != a.away && !slices.Contains(a.replaced, m) && own.IsVoter(m.ID) && check.MayBe(m, is)
	}
	return slices.ContainsFunc(check.Voters(a.w), staysAndIsKnown) &&
		!slices.ContainsFunc(a.replaced, func(m *cluster.Member) bool {
			is, _ := own.Member(m.ID)
			return is.Incarnation != m.Identity.Incarnation
		})
}

// follows checks that the member that was away follows a leader within some time. It reports false if it does not,
// or if that leader does not lead for so long.
func (a *absence) follows(leader *cluster.Member, within time.Duration) bool {
	w := a.w
	hears := func() bool {
		s, is := a.away.Group.Status(), leader.Group.Status()
		return s.Leader == leader.ID && s.Term == is.Term
	}
	w.Run(w.Now+within, func() bool { return w.Leader() != leader || a.away.Up && hears() })
	if w.Failure != nil || w.Leader() != leader {
		return false
	}
	if !a.away.Up || !hears() {
		w.Fail("Liveness", "n%d leads with another disk than before, and n%d, which was away meanwhile,"+
			" does not follow it for %v: %v; %v", leader.ID, a.away.ID, within, a.away, leader)
	}
	return w.Failure == nil
}

// demandInTurn checks that the member that was away follows the first leader at once when that one leads again
// after another: it has been told of the first leader's directory before. What the member says of its log is lost, so
// its log stays as it is all the time.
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
	if !handLead(w, second) || !a.follows(second, 20*w.Knobs.ElectionTimeout()) || !handLead(w, first) {
		return
	}
	soon := time.Duration(w.Knobs.Raft.ElectionTicks) * plan.Tick * 2 / 5 // before the member's own timer can run out
	w.ReachIf(record.LedInTurn, a.follows(first, soon) && len(a.replaced) > 1)
}
