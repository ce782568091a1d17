package groups

import (
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// Bounds without faults, in election timeouts.
const (
	// electionBound is how long a group may be without a leader, even if no client calls it. A quiescent group first
	// has to detect the loss, and votes may split several times.
	electionBound = 20
	// statelessBound is how long a member without state may lead while a voter with state runs.
	statelessBound = 10
	// reportBound is how long a leader may take to learn that a member has no state.
	reportBound = 1
)

// rounds is the number of times that Exercise disturbs some groups or a host.
const rounds = 8

// Exercise checks liveness after all faults have ended. First all groups must recover. Then it repeatedly operates on
// some groups, or stops or corrupts one host. Each group that still has a quorum and a copy of its state must elect a
// leader without a client call, and serve. No other group may hold an election. Last, two hosts lose their disks.
func Exercise(w *cluster.World, corrupt func(*cluster.Member), lose LoseDisk) {
	r := runs.Of(w)
	w.With(w.Stream(plan.OfGroups, 1, 0), func() {
		w.Run(w.MendedAt+w.Knobs.LateMax, nil) // a late message may start an election
		// Such a host has lost both its WAL and the summary. The operator leaves it down.
		if slices.ContainsFunc(w.Members, func(m *cluster.Member) bool { return m.Disk.IsBeyondRepair }) {
			return
		}
		r.recover()
		for _, g := range r.groups {
			g.requireService()
		}
		for i := 0; i < rounds && w.Failure == nil; i++ {
			if r.requireQuiescence(); w.Chance(250) {
				r.stopHost()
			} else if w.Knobs.Faults.Has(plan.FaultRot) && w.Chance(400) {
				r.corruptHost(corrupt)
			} else {
				r.operateOnSome()
			}
		}
		if w.Failure == nil {
			r.loseDisks(lose)
		}
	})
}

// eventually fails the run unless a condition holds within the timeout. problem returns "" once it holds.
func eventually(w *cluster.World, timeout time.Duration, problem func() string) {
	for end := w.Now + timeout; w.Failure == nil; w.Run(w.Now+plan.Tick, nil) {
		why := problem()
		if why == "" {
			return
		}
		if w.Now >= end {
			w.Fail("Liveness", "after %v without a fault, %s", timeout, why)
		}
	}
}

// eventuallyAll is eventually for a condition on every group.
func (r *run) eventuallyAll(timeout time.Duration, what string, holds func(*group) bool) {
	eventually(r.w, timeout, func() string {
		if i := slices.IndexFunc(r.groups, func(g *group) bool { return !holds(g) }); i >= 0 {
			return fmt.Sprintf("this group %s: %v", what, r.groups[i])
		}
		return ""
	})
}

// recover starts all replicas, and requires that they catch up without client calls.
func (r *run) recover() {
	r.eventuallyAll(r.w.Patience(), "has not recovered", func(g *group) bool {
		for _, p := range g.replicas {
			if p.stoppedUntil = 0; p.running() {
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
		if !p.running() || p.leaving || hasCalls {
			return true
		}
		s, ls := p.live.Status(), leader.live.Status()
		if s.Repair != nil {
			return true
		}
		return s.LacksState || s.Term != ls.Term || s.AppliedIndex != ls.LastIndex || p.machine.count != len(g.applied)
	})
}

// requireQuiescence requires that all groups quiesce.
func (r *run) requireQuiescence() {
	r.eventuallyAll(r.w.Patience(), "does not quiesce", func(g *group) bool {
		return len(g.where(func(p *replica) bool { return p.running() && !p.live.Status().Asleep })) == 0
	})
}

// operateOnSome operates on some groups, while the others are quiescent or have a client.
func (r *run) operateOnSome() {
	w, duration := r.w, time.Duration(0)
	for range 1 + w.Rand.IntN(w.Knobs.Groups) {
		if g := r.pick(); !slices.Contains(r.operated, g) {
			w.Logf("in group %d: operations start", g.id)
			r.operated = append(r.operated, g)
			duration = max(duration, r.operateOn(g))
		}
	}
	if p := r.pick().any((*replica).running); p != nil && w.Chance(300) {
		p.pipeline()
	}
	r.operateUntil = w.Now + duration + w.Knobs.ElectionTimeout()
	w.Run(r.operateUntil, nil)
	r.requireLeaders()
	for _, g := range r.operated {
		if w.Chance(500) { // a call wakes the group, and would hide a replica that fails to do so
			g.requireService()
		}
	}
	r.recover()
	w.Run(w.Now+2*w.Knobs.ElectionTimeout(), nil) // other groups may still be waking up
	r.operated = nil
}

// stopHost kills, restarts or isolates a host, or cuts its outgoing links.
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
		m.Logf("is isolated")
		w.Network.LeaveAlone(m)
	case 3:
		m.Logf("is not heard")
		for _, o := range w.Members {
			w.Network.Link(m.ID, o.ID).Cut = o != m
		}
	}
	r.requireLeaders()
	r.eventuallyAll(electionBound*w.Knobs.ElectionTimeout(), "has a leader without a quorum", func(g *group) bool {
		p := g.on(m.ID)
		alone := len(g.where((*replica).isVoter)) == 1
		return alone || !p.running() || p.available() || p.live.Status().Role != raft.Leader
	})
	r.pick().requireService()
	w.Network.Heal()
	m.Restart()
	r.recover()
	w.Run(w.Now+3*w.Knobs.ElectionTimeout(), nil) // the first group may still hold an election
}

// available reports whether the replica runs, on a host that is not isolated.
func (p *replica) available() bool {
	reaches := func(o *cluster.Member) bool { return o != p.m && p.w.Network.HearEachOther(p.m, o) }
	return p.running() && !p.leaving && slices.ContainsFunc(p.w.Members, reaches)
}

// mustServe reports whether the available replicas have a copy of the state, and one of them can win an election.
func (g *group) mustServe() bool {
	if g.target != nil { // a change may need all members
		return false
	}
	voters := g.where((*replica).isVoter)
	available := slices.DeleteFunc(slices.Clone(voters), func(p *replica) bool { return !p.available() })
	return g.hasCopy((*replica).available) && slices.ContainsFunc(available, func(candidate *replica) bool {
		end, votes := candidate.logEnd(), 0
		for _, p := range available {
			if !end.before(p.logEnd()) && !(p.mayMissLog() && end.before(p.removedEnd)) {
				votes++
			}
		}
		return 2*votes > len(voters) && !(candidate.mayMissLog() && end.before(candidate.removedEnd))
	})
}

func (r *run) requireLeaders() {
	r.eventuallyAll(electionBound*r.w.Knobs.ElectionTimeout(), "has a quorum and no leader", func(g *group) bool {
		leads := func(p *replica) bool { return p.available() && p.live.Status().Role == raft.Leader }
		return len(g.where(leads)) > 0 || !g.mustServe()
	})
}

// requireService requires that each available member serves a read, and then a write.
func (g *group) requireService() {
	for _, p := range g.where((*replica).wanted) {
		served, busy := false, false
		eventually(g.w, g.w.Patience(), func() string {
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
		if err != nil || !p.running() {
			then(errDied)
			return
		}
		p.writeThen(p.newCommand(), p.live.Propose, then)
	})
}

// checkElection checks that operations on some groups do not depose the leader of another group.
func (r *run) checkElection(candidate *cluster.Member, id raft.GroupID, term raft.Term) {
	g := r.group(id)
	if g != nil && g.leaders[term] != nil {
		return // the term already has a leader, so this candidate deposes no leader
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
	if !g.isOperated() || g.kind < keepsAlone {
		return
	}
	for _, p := range g.where((*replica).running) {
		s := p.live.Status()
		p.statelessSince = since(w, p.statelessSince, s.LacksState)
		p.leadsSince = since(w, p.leadsSince, s.LacksState && s.Role == raft.Leader && g.mustServe())
		if p.leadsSince > 0 && w.Now-p.leadsSince > statelessBound*w.Knobs.ElectionTimeout() {
			p.violates("Liveness", "it has led without state for %v: %v", w.Now-p.leadsSince, g)
		}
	}
}

// since returns the time from which a condition has held, or 0 if it does not hold.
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
	if !p.isOperated() || !to.running() || to.statelessSince == 0 || p.live.Status().LacksState {
		return
	}
	if d := w.Now - to.statelessSince; to.live.Status().LacksState && d > reportBound*w.Knobs.ElectionTimeout() {
		p.violates("Transfer", "it transfers leadership to n%d, which has had no state for %v", to.m.ID, d)
	}
}
