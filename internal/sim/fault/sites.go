package fault

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// switching is the latest switchover of the fault phase, until it is committed.
type switching struct {
	*operator.Switchover
	losesSiteIn operator.Phase // "" if no site is to be lost
}

var switchings = cluster.NewNote[switching]()

// OperateSites adds learners, switches between the sites and partitions them, until the fault phase ends.
func OperateSites(w *cluster.World) {
	if !operator.HasSites(w) {
		return
	}
	d := nextAmbush(w)
	w.With(w.Stream(plan.OfAmbush, uint64(d.Number), 0), func() {
		w.After(loop.Between(w.Rand, 0, w.Knobs.ElectionTimeout()), func() {
			if !w.Chaos {
				return
			}
			isFree := !operator.Changing(w) && w.Now >= Nemeses.Of(w).undisturbedUntil
			if leader := w.Leader(); leader != nil && isFree && !w.LeavesOut(d) {
				w.Logf("fault %v, on the sites", d)
				actOnSites(w, leader)
			}
			OperateSites(w)
		})
	})
}

func actOnSites(w *cluster.World, leader *cluster.Member) {
	if len(operator.Lost(w)) > 0 {
		injectMembershipChange(w, leader)
		return
	}
	members := operator.Wants(leader)
	switch all := operator.WithLearners(w, members); {
	case len(all) > len(members):
		operator.Wish(leader, all, false)
	case w.Chance(300) && w.Knobs.Faults.Has(plan.FaultUsurp):
		isolateWithLearners(w, leader)
	default:
		startSwitchover(w, leader)
	}
}

// isolateWithLearners leaves a leader only its learners, which may be most of the members. Clients read there, and
// write to the voters, which elect another leader before this one steps down.
func isolateWithLearners(w *cluster.World, leader *cluster.Member) {
	side := slices.DeleteFunc(slices.Clone(w.Members), func(m *cluster.Member) bool {
		return m != leader && leader.Group.Status().Configuration.IsVoter(m.ID)
	})
	slowAmongFast(w, leader)
	partitionFromRest(w, side)
	voters := check.Voters(w)
	for _, m := range voters {
		if m != leader {
			w.Network.Rumour(m, leader.ID)
		}
	}
	mendAfter(w, w.Knobs.ElectionTimeout())
	client.ClientsOf(w).Load(side, voters, w.Knobs.ElectionTimeout())
}

func partitionFromRest(w *cluster.World, members []*cluster.Member) {
	side := map[raft.NodeID]bool{}
	for _, m := range members {
		side[m.ID] = true
	}
	w.Network.CutBetween(side)
}

func startSwitchover(w *cluster.World, leader *cluster.Member) {
	asked := loop.Pick(w.Rand, w.Members...)
	if !asked.Up || len(asked.Group.Status().Configuration.Members) == 0 {
		asked = leader
	}
	s := switching{Switchover: operator.Switch(leader, asked)}
	if w.Chance(400) && w.Knobs.Faults.Has(plan.FaultPartition) {
		s.losesSiteIn = loop.Pick(w.Rand, operator.Phases...)
	}
	*switchings.Of(w) = s
	client.ClientsOf(w).Load(w.Members, w.Members, w.Knobs.ElectionTimeout()/2)
}

// FollowSwitchover cuts a site off when a leader reaches the chosen phase.
func FollowSwitchover(m *cluster.Member, status raft.Status) {
	w, s := m.W, switchings.Of(m.W)
	if s.Switchover == nil || !w.Chaos {
		return
	}
	phase := s.PhaseOn(status)
	if phase != "" && phase == s.losesSiteIn {
		s.losesSiteIn = ""
		site, _ := s.DrawSite(w)
		check.CountCase(w, "sites partitioned: "+string(phase), true)
		partitionFromRest(w, site)
		mendAfter(w, loop.Between(w.Rand, 0, 2*w.Knobs.ElectionTimeout()))
	}
	if phase == operator.PhaseCommitted {
		isBack := s.To[0] == w.Members[0]
		check.CountCase(w, "switchover", !isBack)
		check.CountCase(w, "switchover back", isBack)
		*s = switching{}
	}
}
