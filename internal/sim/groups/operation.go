package groups

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/raft"
)

// operation is something that an application or its operator does to a running replica.
type operation struct {
	name   string
	weight int
	do     func(p *replica)
}

var operations = []operation{
	{"write", 3, (*replica).pipeline},
	{"compact", 2, (*replica).compact},
	{"transfer leadership", 1, (*replica).transfer},
	{"close", 2, (*replica).close},
	{"abort", 3, (*replica).abort},
	{"fail", 1, (*replica).fail},
	{"upgrade", 1, func(p *replica) { p.upgrade = true; p.close() }},
	{"remove", 4, (*replica).removeAndRejoin},
	{"lose the state", 3, func(p *replica) { p.wipe = true; p.abort() }},
	{"change the members", 3, (*replica).move},
}

func (r *run) pickOperation() operation {
	total := 0
	for _, o := range operations {
		total += o.weight
	}
	n := r.w.Rand.IntN(total)
	return operations[slices.IndexFunc(operations, func(o operation) bool { n -= o.weight; return n < 0 })]
}

// groupsMax bounds the groups of a run, deleted ones included.
const groupsMax = 32

// operate is one turn of the operator during the fault phase.
func (r *run) operate() { r.operateOn(r.pick()) }

// operateOn deletes a group and creates another, or schedules a few operations on it in quick succession. It returns
// their duration.
func (r *run) operateOn(g *group) (duration time.Duration) {
	w := r.w
	if w.Chance(80) && len(r.groups) < groupsMax {
		g.delete()
		r.create()
		return 0
	}
	if p := g.any((*replica).running); p != nil && w.Chance(500) { // so that there is a log to compact, and to lose
		p.pipeline()
		duration = w.Knobs.ElectionTimeout()
	}
	o, on := r.pickOperation(), g.pickTargets()
	for range 1 + w.Rand.IntN(5) {
		if w.Chance(600) { // otherwise repeat it, so that a retry meets the first attempt's partial work
			o, on = r.pickOperation(), g.pickTargets()
		}
		w.After(duration, g.step(o, on))
		duration += loop.Between(w.Rand, 0, loop.Pick(w.Rand, w.Knobs.Heartbeat(), 4*w.Knobs.Heartbeat(),
			2*w.Knobs.ElectionTimeout()))
	}
	return duration
}

// pickTargets returns the leader, one member, or several.
func (g *group) pickTargets() []*replica {
	if leader := g.leader(); leader != nil && g.w.Chance(300) {
		return []*replica{leader}
	}
	if g.w.Chance(500) {
		return g.where(func(p *replica) bool { return p.wanted() && g.w.Chance(670) })
	}
	return []*replica{g.any((*replica).wanted)}
}

func (g *group) step(o operation, on []*replica) func() {
	chaos := g.w.Chaos // an operation from the fault phase must not disturb the checks after that phase
	return func() {
		for _, p := range on {
			if p.running() && p.wanted() && g.w.Chaos == chaos && g.mayDisturb() {
				p.logf("operation: %s", o.name)
				o.do(p)
			}
		}
	}
}

// mayDisturb reports whether operations on the group may start now.
func (g *group) mayDisturb() bool {
	return g.w.Chaos || g.isOperated() && g.w.Now < runs.Of(g.w).operateUntil
}

func (p *replica) compact() {
	compaction := p.live.Compact()
	p.await(compaction.Done(), func(bool) {})
}

func (p *replica) transfer() {
	to := loop.Pick(p.w.Rand, 0, p.any((*replica).wanted).m.ID)
	p.await(p.live.Transfer(to).Done(), func(bool) {})
}

// close stops the replica as balsa.Node.Close does: a leader first transfers leadership.
func (p *replica) close() {
	live, down := p.live, p.downtime()
	if live.Status().Role != raft.Leader {
		p.stopFor(down)
		return
	}
	p.leaving = true
	p.await(live.Transfer(0).Done(), func(died bool) {
		if !died && p.live == live {
			p.stopFor(down)
		}
	})
}

func (p *replica) abort() { p.stopFor(p.downtime()) }

// removeAndRejoin has the host delete the replica's data and join the group again. The application may give up while
// the replica catches up, and do it once more.
func (p *replica) removeAndRejoin() {
	p.remove, p.removeAfterSaves = true, p.w.Rand.IntN(6)
	p.stopFor(0)
}

// countSave counts a write to the WAL, and removes the replica again when removeAfterSaves reaches zero. It is called
// within a step.
func (p *replica) countSave() {
	if p.removeAfterSaves--; p.removeAfterSaves == 0 && p.mayMissLog() {
		p.w.After(0, p.step(operation{name: "remove again", do: (*replica).removeAndRejoin}, []*replica{p}))
	}
}

// fail has the state machine return an error, which stops the replica.
func (p *replica) fail() {
	p.machine.fails = true
	p.stoppedUntil = p.w.Now + p.downtime()
	p.write()
}

// downtime draws how long a replica stays stopped. Without faults it may stay stopped until the checks are done.
func (p *replica) downtime() time.Duration {
	if !p.w.Chaos && p.w.Chance(400) {
		return untilChecked
	}
	return loop.Between(p.w.Rand, 0, loop.Pick(p.w.Rand, 0, 3*p.w.Knobs.ElectionTimeout()))
}

const untilChecked = 1000 * time.Hour

// move starts a membership change that adds, removes, replaces, promotes and demotes random members.
func (p *replica) move() {
	g, w := p.group, p.w
	// A member that has lost its log cannot lead, and may block an election in a smaller configuration.
	if g.target != nil || len(g.where(func(o *replica) bool { return o.wanted() && o.mayMissLog() })) > 0 {
		return
	}
	var target []raft.Member
	for _, o := range g.replicas {
		s := o.suffrageIn(g.members)
		if w.Chance(350) {
			s = loop.Pick(w.Rand, raft.NonMember, raft.NonMember, raft.Voter, raft.Voter, raft.Voter, raft.Learner)
		}
		// An old binary cannot reject a version that is proposed but not yet committed.
		if s != raft.NonMember && (o.wanted() || !o.stored && (o.maxVersion >= g.version || g.versionIsUsed)) {
			target = append(target, newMember(w, o.m.ID, s))
		}
	}
	staysVoter := func(o *replica) bool { return o.suffrageIn(target) == raft.Voter }
	if len(g.where(staysVoter)) < votersMin(w) {
		return
	}
	allHaveState := len(g.where(func(o *replica) bool { return o.wanted() && !o.hasState() })) == 0
	if !allHaveState && !g.hasCopy(staysVoter) {
		return
	}
	g.target, g.moveStart = target, len(g.applied)
	for _, o := range g.where(func(o *replica) bool { return o.suffrageIn(target) == raft.NonMember && o.wanted() }) {
		o.wasRemoved = true
	}
	p.logf("the members are to become %v", raft.Configuration{Members: target})
}

// hasCopy reports whether one of the voters that satisfy a condition has the state.
func (g *group) hasCopy(among func(*replica) bool) bool {
	return len(g.where(func(p *replica) bool { return p.isVoter() && among(p) && p.hasState() })) > 0
}

// mayWipe reports whether the group survives the loss of the replica's state machine files.
func (p *replica) mayWipe() bool { return p.kind < keepsAlone || p.hasCopy(p.isNot) }

// mayRemove reports whether the group survives the removal of a member's data: the other voters are a quorum, and still
// have everything that they acknowledged. A voter that has never applied an entry may rejoin without a configuration,
// and then not vote.
func (p *replica) mayRemove() bool {
	voters := p.where(func(o *replica) bool { return o != p && o.isVoter() })
	unable := func(o *replica) bool { return o.mayMissLog() || o.appliedIndex == 0 }
	return p.target == nil && len(voters) >= 2 && !slices.ContainsFunc(voters, unable) && p.mayWipe()
}

func (p *replica) isNot(o *replica) bool { return o != p }
