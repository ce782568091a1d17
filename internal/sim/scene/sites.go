package scene

import (
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/raft"
)

// demandSwitchover checks that a switchover completes under load, and that the new site then leads.
func demandSwitchover(w *cluster.World) {
	s := switchUntil(w, operator.PhaseCommitted)
	if s == nil {
		return
	}
	leads := func() bool { return slices.Contains(s.To, w.Leader()) }
	if w.Run(w.Now+w.Patience(), leads); !leads() {
		w.Fail("Liveness", "a switchover is committed, but its site does not lead: %v", w.Members)
	}
	w.Run(w.Now+w.Knobs.ElectionTimeout(), nil) // or the load would continue in the next scene
	endChange(w)
}

// demandSiteLost cuts the power of either site in any phase of a switchover. The rest must serve clients if they are a
// quorum of each configuration that may be in effect. In any case, the change must end once the site is back.
func demandSiteLost(w *cluster.World) {
	phase := loop.Pick(w.Rand, operator.Phases...)
	s := switchUntil(w, phase)
	if s == nil {
		return
	}
	site, name := s.DrawSite(w)
	check.CountCase(w, fmt.Sprintf("%s site lost: %s", name, phase), true)
	w.Logf("the %s site is lost while the switchover is %s", name, phase)
	for _, m := range site {
		if m.Up {
			m.Die(cluster.Death{Power: true})
		}
	}
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), nil) // responses in flight may still advance the change
	isUp := func(id raft.NodeID) bool { return w.Member(id).Up }
	lacksQuorum := func(cfg raft.Configuration) bool { return !cluster.Enough(cfg, isUp) }
	// The leader must not enter a joint configuration with a site that has not acknowledged the pending one.
	staysPending := phase == operator.PhasePending && slices.Equal(site, s.To)
	mustServe := func() bool {
		return staysPending || !slices.ContainsFunc(check.CheckerOf(w).MayBeInForce(), lacksQuorum)
	}
	if w.Failure == nil && mustServe() {
		served := serveClients(w, w.Members, w.Patience())
		if !served && mustServe() {
			w.Fail("Liveness", "the servers are a quorum without the %s site, but serve no client: %v", name, w.Members)
		}
		check.CountCase(w, "service without the "+name+" site", served)
	}
	endChange(w)
}

// switchUntil requests a switchover under load, again after each rejection, until a member is in that phase. It returns
// nil if the run has failed, or a site is incomplete.
func switchUntil(w *cluster.World, phase operator.Phase) *operator.Switchover {
	if !completeSites(w) {
		return nil
	}
	for end := w.Now + w.Patience(); w.Now < end && w.Failure == nil; {
		awaitConverged(w)
		leader := w.Leader()
		if leader == nil {
			break
		}
		s := operator.Switch(leader, loop.Pick(w.Rand, check.Cluster(w)...))
		client.ClientsOf(w).Load(check.Cluster(w), check.Cluster(w), w.Knobs.ElectionTimeout()/2)
		isInPhase := func(m *cluster.Member) bool { return m.Up && s.PhaseOn(m.Group.Status().Status) == phase }
		reached := func() bool { return slices.ContainsFunc(w.Members, isInPhase) }
		if w.Run(end, func() bool { return reached() || !operator.Changing(w) }); w.Failure == nil && reached() {
			return s
		}
		w.Run(w.Now+w.Knobs.ElectionTimeout(), nil)
	}
	w.Fail("Liveness", "without faults, no switchover becomes %s: %v", phase, w.Members)
	return nil
}

// completeSites adds the missing servers as learners, and reports whether all are members then.
func completeSites(w *cluster.World) bool {
	all := operator.WithLearners(w, operator.Wants(w.Leader()))
	demandMembers(w, func([]raft.Member) []raft.Member { return all })
	return w.Failure == nil && len(all) == len(w.Members)
}
