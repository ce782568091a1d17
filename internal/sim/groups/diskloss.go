package groups

import (
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/raft"
)

// LoseDisk wipes a host, calls wiped, restarts the host, and returns when the group of all hosts has replaced it. It
// does nothing if that group could not.
type LoseDisk func(m *cluster.Member, wiped func())

// loseDisks has two hosts lose their disks, one after the other. A group of three that has not regained the first
// replica loses its quorum with the second.
func (r *run) loseDisks(lose LoseDisk) {
	w := r.w
	if len(w.Members) < 3 {
		return
	}
	r.deleteSmallGroups()
	for _, i := range w.Rand.Perm(len(w.Members))[:2] {
		r.recover()
		for _, g := range r.groups {
			g.requireService() // so that there is an acknowledged write to lose
		}
		if r.recover(); w.Chance(700) {
			r.requireQuiescence()
		}
		if m := w.Members[i]; w.Failure == nil && Tolerate(m) {
			r.loseDisk(m, lose)
		}
	}
	for _, g := range r.groups {
		g.requireService()
	}
}

// deleteSmallGroups deletes the groups that cannot replace a voter, and keeps at least one that can.
func (r *run) deleteSmallGroups() {
	for {
		for _, g := range r.groups {
			if g.members != nil && len(g.where((*replica).isVoter)) < 3 {
				g.delete()
			}
		}
		if slices.ContainsFunc(r.groups, func(g *group) bool { return g.members != nil }) {
			return
		}
		r.create()
	}
}

// loseDisk replaces a host's disk, and requires that every group regains its replica. The application starts only the
// groups that the host announces, and takes its time.
func (r *run) loseDisk(m *cluster.Member, lose LoseDisk) {
	w := r.w
	lose(m, func() {
		for _, g := range r.groups {
			g.on(m.ID).loseData()
			if g.members != nil && w.Chance(300) {
				g.stopUntilChecked(m)
			}
		}
	})
	w.Run(w.Now+loop.Between(w.Rand, 0, 3*w.Knobs.ElectionTimeout()), nil)
	if w.Failure == nil && w.Chance(400) {
		m.Die(cluster.Death{Power: w.Chance(500)})
		for _, g := range r.groups {
			p := g.on(m.ID)
			p.forgotten = p.wanted()
		}
		m.Restart()
	}
	r.recover()
	r.eventuallyAll(w.Patience(), "has not regained its replica", func(g *group) bool { return g.hasRegained(m) })
}

// loseData records that the replica's host has lost its disk, and with it the list of its groups.
func (p *replica) loseData() {
	p.beforeRemoval()
	p.disk, p.stored, p.removing, p.isInitial, p.mustBeEmpty = machineDisk{}, false, false, false, true
	p.forgotten = p.wanted()
	p.stoppedUntil = p.w.Now + loop.Between(p.w.Rand, 0, 10*p.w.Knobs.ElectionTimeout())
	maps.DeleteFunc(p.ballots, func(b ballot, _ raft.NodeID) bool { return b.voter == p.m.ID })
}

// stopUntilChecked stops one or all of the other replicas. So the group has no quorum while the lost host is replaced,
// or no host can report it.
func (g *group) stopUntilChecked(lost *cluster.Member) {
	others := g.where(func(p *replica) bool { return p.m != lost && p.running() })
	if len(others) > 0 && g.w.Chance(500) {
		others = []*replica{loop.Pick(g.w.Rand, others...)}
	}
	for _, p := range others {
		p.stopFor(untilChecked)
	}
}

// hasRegained reports whether all replicas know a host's new data directory, in the role that the old one had.
func (g *group) hasRegained(m *cluster.Member) bool {
	want := g.on(m.ID).suffrageIn(g.members)
	return want == raft.NonMember || g.hasRecovered() && !slices.ContainsFunc(g.replicas, func(p *replica) bool {
		if !p.wanted() {
			return false
		}
		c := p.live.Configuration()
		member, _ := c.Member(m.ID)
		return !c.AtRest() || member.Suffrage != want || member.Incarnation != m.Identity.Incarnation
	})
}
