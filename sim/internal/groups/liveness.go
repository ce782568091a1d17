package groups

import (
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
)

// Bounds without faults, in election timeouts.
const (
	// electionBound is how long a group may be without a leader, even if no client calls it. A quiescent group first
	// has to notice, and votes may split several times.
	electionBound = 20
	// statelessBound is how long a member without state may lead while a voter with state runs.
	statelessBound = 10
	// reportBound is how long a leader may take to learn that a member has no state.
	reportBound = 1
)

// rounds is how often Exercise does something to a group or a host.
const rounds = 8

// Exercise checks liveness, once all faults have ended. First all groups must recover. Then, again and again, it
// operates on some groups, or stops or corrupts one host. Each group that still has a quorum and a copy of its state
// must elect a leader without being called, and serve. No other group may hold an election.
func Exercise(w *cluster.World, corrupt func(*cluster.Member)) {
	r := runs.Of(w)
	w.With(w.Stream(plan.OfGroups, 1, 0), func() {
		w.Run(w.MendedAt+w.Knobs.LateMax, nil) // a late message may start an election
		// Such a host has lost its WAL together with the summary. It needs a replacement, which this workload lacks.
		if slices.ContainsFunc(w.Members, func(m *cluster.Member) bool { return m.Disk.Refuses }) {
			return
		}
		r.recover()
		for _, g := range r.groups {
			g.demandService()
		}
		for i := 0; i < rounds && w.Failure == nil; i++ {
			if r.demandQuiescence(); w.Chance(250) {
				r.stopHost()
			} else if w.Knobs.Faults.Has(plan.FaultRot) && w.Chance(400) {
				r.corruptHost(corrupt)
			} else {
				r.operateOnSome()
			}
		}
	})
}

// demand fails the run unless a condition comes to hold within a time. problem returns "" when it does.
func demand(w *cluster.World, within time.Duration, problem func() string) {
	for end := w.Now + within; w.Failure == nil; w.Run(w.Now+plan.Tick, nil) {
		why := problem()
		if why == "" {
			return
		}
		if w.Now >= end {
			w.Fail("Liveness", "after %v without a fault, %s", within, why)
		}
	}
}

// demandOfAll is demand for a condition on each group.
func (r *run) demandOfAll(within time.Duration, what string, holds func(*group) bool) {
	demand(r.w, within, func() string {
		if i := slices.IndexFunc(r.groups, func(g *group) bool { return !holds(g) }); i >= 0 {
			return fmt.Sprintf("this group %s: %v", what, r.groups[i])
		}
		return ""
	})
}

// recover starts all replicas, and demands that they catch up although no client calls.
func (r *run) recover() {
	r.demandOfAll(r.w.Patience(), "has not recovered", func(g *group) bool {
		for _, p := range g.replicas {
			if p.stoppedUntil = 0; p.runs() {
				p.machine.fails = false
			}
		}
		return g.hasRecovered()
	})
}

// hasRecovered reports whether all members run and have applied everything, and no other host has the group.
func (g *group) hasRecovered() bool {
	leader := g.leader()
	if g.target != nil || leader == nil && g.members != nil {
		return false
	}
	return !slices.ContainsFunc(g.replicas, func(p *replica) bool {
		if !p.wanted() {
			return p.stored
		}
		hasCalls := slices.ContainsFunc(*inFlight.Of(p.m), func(c *pending) bool { return c.on == p })
		if !p.runs() || p.leaving || hasCalls {
			return true
		}
		s, of := p.live.Status(), leader.live.Status()
		if s.Repair != nil {
			return true
		}
		return s.LacksState || s.Term != of.Term || s.AppliedIndex != of.LastIndex || p.machine.count != len(g.applied)
	})
}

// demandQuiescence demands that all groups quiesce.
func (r *run) demandQuiescence() {
	r.demandOfAll(r.w.Patience(), "does not quiesce", func(g *group) bool {
		return len(g.where(func(p *replica) bool { return p.runs() && !p.live.Status().Asleep })) == 0
	})
}

// operateOnSome operates on some groups, while the others are quiescent or have a client.
func (r *run) operateOnSome() {
	w, takes := r.w, time.Duration(0)
	for range 1 + w.Rand.IntN(w.Knobs.Groups) {
		if g := r.pick(); !slices.Contains(r.operated, g) {
			w.Tell("in group %d: operations start", g.id)
			r.operated = append(r.operated, g)
			takes = max(takes, r.operateOn(g))
		}
	}
	if p := r.pick().any((*replica).runs); p != nil && w.Chance(300) {
		p.pipeline()
	}
	r.operateUntil = w.Now + takes + w.Knobs.ElectionTimeout()
	w.Run(r.operateUntil, nil)
	r.demandLeaders()
	for _, g := range r.operated {
		if w.Chance(500) { // a call wakes the group, and would hide a replica that fails to do so
			g.demandService()
		}
	}
	r.recover()
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), nil) // other groups may still be waking up
	r.operated = nil
}

// stopHost kills, restarts or isolates a host, or keeps the others from hearing it.
func (r *run) stopHost() {
	w := r.w
	m := loop.Pick(w.Rand, w.Members...)
	switch w.Rand.IntN(4) {
	case 0:
		m.Die(cluster.Death{})
	case 1:
		m.Die(cluster.Death{Power: true})
		m.Restart()
		for _, g := range r.groups {
			g.on(m.ID).stoppedUntil = w.Now + loop.Pick(w.Rand, 0, untilChecked) // it may not join all groups again
		}
	case 2:
		m.Tell("is isolated")
		w.Network.LeaveAlone(m)
	case 3:
		m.Tell("is not heard")
		for _, o := range w.Members {
			w.Network.Link(m.ID, o.ID).Cut = o != m
		}
	}
	r.demandLeaders()
	r.demandOfAll(electionBound*w.Knobs.ElectionTimeout(), "has a leader without a quorum", func(g *group) bool {
		p := g.on(m.ID)
		alone := len(g.where((*replica).votes)) == 1
		return alone || !p.runs() || p.available() || p.live.Status().Role != raft.Leader
	})
	r.pick().demandService()
	w.Network.Mend()
	m.Restart()
	r.recover()
	w.Run(w.Now+3*w.Knobs.ElectionTimeout(), nil) // the first group may still hold an election
}

// available reports whether the replica runs, on a host that is not isolated.
func (p *replica) available() bool {
	reaches := func(o *cluster.Member) bool { return o != p.m && p.w.Network.HearEachOther(p.m, o) }
	return p.runs() && !p.leaving && slices.ContainsFunc(p.w.Members, reaches)
}

// mustServe reports whether the available replicas have a copy of the state, and one of them can win an election.
func (g *group) mustServe() bool {
	if g.target != nil { // a change may need all members
		return false
	}
	voters := g.where((*replica).votes)
	available := slices.DeleteFunc(slices.Clone(voters), func(p *replica) bool { return !p.available() })
	return g.hasCopy((*replica).available) && slices.ContainsFunc(available, func(candidate *replica) bool {
		end, votes := candidate.logEnd(), 0
		for _, p := range available {
			if !end.before(p.logEnd()) && !(p.lacksLog() && end.before(p.former)) {
				votes++
			}
		}
		return 2*votes > len(voters) && !(candidate.lacksLog() && end.before(candidate.former))
	})
}

func (r *run) demandLeaders() {
	r.demandOfAll(electionBound*r.w.Knobs.ElectionTimeout(), "has a quorum and no leader", func(g *group) bool {
		leads := func(p *replica) bool { return p.available() && p.live.Status().Role == raft.Leader }
		return len(g.where(leads)) > 0 || !g.mustServe()
	})
}

// demandService demands that each available member serves a read, and then a write.
func (g *group) demandService() {
	for _, p := range g.where((*replica).wanted) {
		served, busy := false, false
		demand(g.w, g.w.Patience(), func() string {
			if served || !p.wanted() || !p.available() || !g.mustServe() {
				return ""
			}
			if !busy {
				busy = true
				p.probe(func(err error) { served, busy = err == nil, false })
			}
			return fmt.Sprintf("n%d does not serve %v", p.m.ID, g)
		})
	}
}

func (p *replica) probe(then func(error)) {
	p.readThen(func(err error) {
		if err != nil || !p.runs() {
			then(errDied)
			return
		}
		p.writeThen(p.newCommand(), p.live.Propose, then)
	})
}

// checkElection checks that operations on some groups depose the leader of no other.
func (r *run) checkElection(candidate *cluster.Member, id raft.GroupID, term raft.Term) {
	g := r.group(id)
	if g != nil && g.leaders[term] != nil {
		return // a late candidate deposes nobody
	}
	if r.operated != nil && (g == nil || !g.isOperated() && len(g.leaders) > 0) {
		r.w.Fail("Liveness", "n%d starts an election for term %d in group %d, whose leader is healthy, "+
			"after operations on other groups", candidate.ID, term, id)
	}
}

func (g *group) isOperated() bool { return slices.Contains(runs.Of(g.w).operated, g) }

// checkStateless checks that a member without state does not stay leader. It is called at intervals.
func (g *group) checkStateless() {
	w := g.w
	if !g.isOperated() || g.kind < soleKeeper {
		return
	}
	for _, p := range g.where((*replica).runs) {
		s := p.live.Status()
		p.lacksSince = since(w, p.lacksSince, s.LacksState)
		p.leadsSince = since(w, p.leadsSince, s.LacksState && s.Role == raft.Leader && g.mustServe())
		if p.leadsSince > 0 && w.Now-p.leadsSince > statelessBound*w.Knobs.ElectionTimeout() {
			p.violates("Liveness", "it has led without state for %v: %v", w.Now-p.leadsSince, g)
		}
	}
}

// since returns from when on a condition has held, or zero.
func since(w *cluster.World, from time.Duration, holds bool) time.Duration {
	switch {
	case !holds:
		return 0
	case from == 0:
		return w.Now
	}
	return from
}

// checkTransfer checks that a leader with state does not transfer leadership to a member without.
func (p *replica) checkTransfer(to *replica) {
	w := p.w
	if !p.isOperated() || !to.runs() || to.lacksSince == 0 || p.live.Status().LacksState {
		return
	}
	if lacks := w.Now - to.lacksSince; to.live.Status().LacksState && lacks > reportBound*w.Knobs.ElectionTimeout() {
		p.violates("Transfer", "it transfers leadership to n%d, which has had no state for %v", to.m.ID, lacks)
	}
}
