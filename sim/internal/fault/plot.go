package fault

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/plan"
)

// plot lets several things go wrong in an order that chance alone does not find.
//
// Some of the first members, the ignorant, are kept from hearing of almost all entries. Another member loses its
// directory, and is left alone with them. If it counted as the member that it was, they would together be a majority
// of the initial members, and would bootstrap the cluster again, or go on from where the ignorant are.
//
// There are two plots. In one the member loses its directory (lose). In the other it is removed, and added again with
// an empty directory (remove).
type plot struct {
	w        *cluster.World
	ignorant []*cluster.Member
	upTo     raft.Index      // the last entry that the ignorant have
	lost     *cluster.Member // that loses its directory
	heard    map[*cluster.Member]hearing
	until    time.Duration // the plot is given up then
}

// hearing is how often a process was told of a leader that has committed something.
type hearing struct {
	incarnation, times int
	first              time.Duration
}

// DrawPlot perhaps starts a plot.
func DrawPlot(w *cluster.World) {
	d := nextAmbush(w)
	w.With(w.Stream(plan.OfAmbush, uint64(d.Number), 0), func() {
		begins, removes := w.Chance(300), w.Chance(500)
		if !begins || w.Knobs.Members < 3 || !w.Knobs.Faults.Has(plan.FaultWipe) {
			return
		}
		if removes && w.Knobs.Spares == 0 || w.LeavesOut(d) {
			return
		}
		until := w.Knobs.Duration - 2*w.Knobs.ElectionTimeout()
		p := &plot{w: w, heard: make(map[*cluster.Member]hearing), until: until}
		for _, i := range w.Rand.Perm(w.Knobs.Members)[:w.Knobs.Members/2] {
			p.ignorant = append(p.ignorant, w.Members[i])
		}
		Nemeses.Of(w).Plot = p
		w.Tell("fault %v: entries do not reach %v", d, p.ignorant)
		if removes {
			p.upTo = 1
			p.later(p.remove)
		} else {
			p.later(p.lose)
		}
	})
}

// later goes on with the plot soon.
func (p *plot) later(next func()) {
	knowsMore := func(m *cluster.Member) bool { return m.Disk.Durable.Last() > p.upTo }
	p.w.After(plan.Tick, func() {
		switch {
		case !p.w.Chaos || Nemeses.Of(p.w).Plot != p:
		case p.w.Now >= p.until || slices.ContainsFunc(p.ignorant, knowsMore):
			p.End()
		default:
			next()
		}
	})
}

// End lets all entries through again.
//
// The member that has lost its directory stays apart from the ignorant, which do not know it, at least until
// everything is mended. Otherwise they might take it in as the member that it was; this is known.
func (p *plot) End() {
	Nemeses.Of(p.w).Plot = nil
	if p.lost != nil && p.upTo == 0 {
		for _, m := range p.ignorant {
			p.w.Network.Parted = append(p.w.Network.Parted, [2]*cluster.Member{m, p.lost})
		}
	}
	p.w.Tell("entries reach everybody again")
}

// Loses reports whether a message is lost, because it would tell one of the ignorant of an entry.
func (p *plot) Loses(to raft.NodeID, m raft.Message) bool {
	if p == nil || !p.w.Chaos || !slices.Contains(p.ignorant, p.w.Member(to)) {
		return false
	}
	switch m := m.(type) {
	case raft.AppendEntries:
		return len(m.Entries) > 0 && m.Entries[len(m.Entries)-1].Index > p.upTo
	case raft.InstallSnapshot:
		return true
	}
	return false
}

// Hears records that a message arrives.
func (p *plot) Hears(m *cluster.Member, msg raft.Message) {
	if ae, ok := msg.(raft.AppendEntries); p == nil || !ok || ae.LeaderCommit == 0 {
		return
	}
	h := p.heard[m]
	if h.incarnation != m.Incarnation {
		h = hearing{incarnation: m.Incarnation, first: p.w.Now}
	}
	h.times++
	p.heard[m] = h
}

// Starts records that a member starts. If it is one of the ignorant, it no longer knows that the cluster has
// started, and the plot ends.
func (p *plot) Starts(m *cluster.Member) {
	if p != nil && p.upTo == 0 && p.lost != nil && p.lost != m && slices.Contains(p.ignorant, m) {
		p.End()
	}
}

// leader is the cluster's leader, if it knows more than the ignorant; or nil.
func (p *plot) leader() *cluster.Member {
	leader := p.w.Leader()
	if leader == nil || leader.Paused() || slices.Contains(p.ignorant, leader) || leader.Commit <= p.upTo+1 {
		return nil
	}
	return leader
}

// other is one of the first members that knows more than the ignorant, and does not lead; or nil.
func (p *plot) other(leader *cluster.Member) *cluster.Member {
	for _, i := range p.w.Rand.Perm(p.w.Knobs.Members) {
		m := p.w.Members[i]
		if m != leader && m.Standing == cluster.IsMember && !m.Wiped && !slices.Contains(p.ignorant, m) {
			return m
		}
	}
	return nil
}

// lose takes the directory from a member that is of the majority which bootstrapped the cluster. The ignorant must have
// heard of the leader by then, and often enough.
func (p *plot) lose() {
	leader := p.leader()
	var m *cluster.Member
	if leader != nil {
		m = p.other(leader)
	}
	isUnsure := func(o *cluster.Member) bool {
		h := p.heard[o]
		return !o.Up || o.Paused() || h.incarnation != o.Incarnation || h.times <= 3 ||
			p.w.Now-h.first <= 2*time.Second || o.Group.Status().Leader != leader.ID
	}
	if m == nil || slices.ContainsFunc(p.ignorant, isUnsure) || !mayBeLost(p.w, m, p.ignorant) {
		p.later(p.lose)
		return
	}
	p.lost = m
	p.leaveAlone()
	operator.Lose(m)
	m.Restart()
}

// remove has a member replaced by the spare servers. Once it is removed, it comes back.
func (p *plot) remove() {
	leader := p.leader()
	if leader == nil || len(operator.Requests.Of(leader).Wishes) > 0 || len(operator.Lost(p.w)) > 0 {
		p.later(p.remove)
		return
	}
	if p.lost == nil {
		p.lost = p.other(leader)
	}
	m := p.lost
	if m == nil || m == leader {
		p.lost = nil
		p.later(p.remove)
		return
	}
	if operator.Replaced(m) {
		p.comeBack(leader)
		return
	}
	want := operator.LeftOut(m, operator.Wants(leader))
	for _, o := range p.w.Members {
		if o.Standing == cluster.IsSpare && o.Incarnation == 0 {
			want = append(want, raft.Member{ID: o.ID, Suffrage: raft.Voter})
			operator.Install(o)
		}
	}
	operator.Wish(leader, want, false)
	p.later(p.remove)
}

// comeBack has the member that was removed join again with an empty directory, alone with the ignorant.
func (p *plot) comeBack(leader *cluster.Member) {
	w, m := p.w, p.lost
	if m.Up {
		m.Die(cluster.Death{})
	}
	operator.Empty(m)
	others := operator.LeftOut(m, operator.Wants(leader))
	operator.Wish(leader, append(others, raft.Member{ID: m.ID, Suffrage: raft.Voter}), false)
	for _, o := range p.ignorant {
		if w.Chance(700) { // leases rest on promises that this breaks, but o's log is too short to win
			w.After(loop.Between(w.Rand, 0, 5*w.Knobs.Latency), func() { hurry(w, o) })
		}
	}
	p.leaveAlone()
	operator.Install(m)
}

// leaveAlone leaves the ignorant alone with the member that has lost its directory. Some time later the plot ends.
func (p *plot) leaveAlone() {
	w := p.w
	side := map[raft.NodeID]bool{p.lost.ID: true}
	for _, o := range p.ignorant {
		side[o.ID] = true
	}
	w.Network.Mend()
	w.Network.CutBetween(side)
	timeout := w.Knobs.ElectionTimeout()
	p.until = max(p.until, w.Now+4*timeout)
	mendAfter(w, 3*timeout)
	w.After(3*timeout, func() {
		if Nemeses.Of(w).Plot == p {
			p.End()
		}
	})
}

// Reunite lets an ignorant member and the member that had lost its directory hear of each other again, once there is
// no danger: the ignorant one has on its disk, committed, that the other is no member with the directory that it has.
// It is no longer deceived. And perhaps it is the only one left that the other can ask, and that can tell it so.
func Reunite(n *cluster.Network) {
	n.Parted = slices.DeleteFunc(n.Parted, func(pair [2]*cluster.Member) bool {
		m, lost := pair[0], pair[1]
		at, own := check.CheckerOf(n.W).ConfigurationOnDisk(m)
		known, in := own.Member(lost.ID)
		return at <= m.Commit && (!in || !check.MayBe(lost, known))
	})
}
