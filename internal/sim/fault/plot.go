package fault

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// plot is a scripted sequence of faults that random injection does not find.
//
// Some of the initial members, the lagging ones, receive almost no entries. Another member loses its data directory,
// and is partitioned with them. If it still counted as the same member, together they would be a quorum of the initial
// members, and would bootstrap the cluster again, or continue from the lagging members' log.
//
// There are three variants. The member's directory is wiped when the lagging members have received only heartbeats
// (lose), or only the leader's first request (loseEarly). Or the member is removed, and added again with an empty
// directory (remove).
type plot struct {
	w       *cluster.World
	lagging []*cluster.Member
	upTo    raft.Index      // the last entry that the lagging members receive
	early   bool            // they receive only requests for the start of the log, from before the first commit
	lost    *cluster.Member // the member that loses its directory
	heard   map[*cluster.Member]leaderContact
	until   time.Duration // the plot is abandoned at this time
}

// firstRecord is the index of the configuration in which the first leader records data directories.
const firstRecord = 2

// leaderContact counts the AppendEntries with a nonzero commit index that a process has received.
type leaderContact struct {
	incarnation, times int
	first              time.Duration
}

// DrawPlot may start a plot.
func DrawPlot(w *cluster.World) {
	d := nextAmbush(w)
	w.With(w.Stream(plan.OfAmbush, uint64(d.Number), 0), func() {
		starts, removes := w.Chance(300), w.Chance(500)
		if !starts || w.Knobs.Members < 3 || !w.Knobs.Faults.Has(plan.FaultWipe) {
			return
		}
		if removes && w.Knobs.Spares == 0 || w.LeavesOut(d) {
			return
		}
		until := w.Knobs.Duration - 2*w.Knobs.ElectionTimeout()
		p := &plot{w: w, heard: make(map[*cluster.Member]leaderContact), until: until}
		for _, i := range w.Rand.Perm(w.Knobs.Members)[:w.Knobs.Members/2] {
			p.lagging = append(p.lagging, w.Members[i])
		}
		Nemeses.Of(w).Plot = p
		w.Logf("fault %v: entries do not reach %v", d, p.lagging)
		splitsFirstEntries := w.Knobs.Raft.AppendBytesMax > 0 && w.Knobs.Raft.AppendBytesMax < 1000
		switch {
		case !splitsFirstEntries && w.Chance(600):
			p.upTo, p.early = firstRecord, true
			p.later(p.loseEarly)
		case removes:
			p.upTo = 1
			p.later(p.remove)
		default:
			p.later(p.lose)
		}
	})
}

// later schedules the plot's next stage.
func (p *plot) later(next func()) {
	knowsMore := func(m *cluster.Member) bool { return m.Disk.Durable.Last() > p.upTo }
	p.w.After(plan.Tick, func() {
		switch {
		case !p.w.Chaos || Nemeses.Of(p.w).Plot != p:
		case p.w.Now >= p.until || slices.ContainsFunc(p.lagging, knowsMore):
			p.End()
		default:
			next()
		}
	})
}

// End stops dropping entries.
//
// The member that lost its directory stays partitioned from the lagging members, which never recorded its incarnation,
// at least until all faults are healed. Otherwise they might accept it as the original member, which is a known
// limitation.
func (p *plot) End() {
	Nemeses.Of(p.w).Plot = nil
	if p.lost != nil && p.upTo == 0 {
		for _, m := range p.lagging {
			p.w.Network.Parted = append(p.w.Network.Parted, [2]*cluster.Member{m, p.lost})
		}
	}
	p.w.Logf("entries reach everybody again")
}

// Loses reports whether a message is dropped because it would deliver an entry to a lagging member.
func (p *plot) Loses(to raft.NodeID, m raft.Message) bool {
	if p == nil || !p.w.Chaos || !slices.Contains(p.lagging, p.w.Member(to)) {
		return false
	}
	switch m := m.(type) {
	case raft.AppendEntries:
		if p.early && (m.PrevLogIndex > 0 || m.LeaderCommit > 0) {
			return true
		}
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
		h = leaderContact{incarnation: m.Incarnation, first: p.w.Now}
	}
	h.times++
	p.heard[m] = h
}

// Starts records that a member starts. A lagging member then forgets that the cluster was bootstrapped, so the plot
// ends.
func (p *plot) Starts(m *cluster.Member) {
	if p != nil && p.upTo == 0 && p.lost != nil && p.lost != m && slices.Contains(p.lagging, m) {
		p.End()
	}
}

// leader returns the cluster's leader if it is ahead of the lagging members, or nil.
func (p *plot) leader() *cluster.Member {
	leader := p.w.Leader()
	if leader == nil || leader.Paused() || slices.Contains(p.lagging, leader) || leader.Commit <= p.upTo+1 {
		return nil
	}
	return leader
}

// other returns an initial member that is neither lagging nor the leader, or nil.
func (p *plot) other(leader *cluster.Member) *cluster.Member {
	for _, i := range p.w.Rand.Perm(p.w.Knobs.Members) {
		m := p.w.Members[i]
		if m != leader && m.Standing == cluster.IsMember && !m.Wiped && !slices.Contains(p.lagging, m) {
			return m
		}
	}
	return nil
}

// lose wipes the directory of a member in the quorum that bootstrapped the cluster. It first waits until the lagging
// members have heard from the leader often enough.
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
	if m == nil || slices.ContainsFunc(p.lagging, isUnsure) || !mayBeLost(p.w, m, p.lagging) {
		p.later(p.lose)
		return
	}
	p.wipe(m)
}

// loseEarly wipes a member that the first leader knew at its election, once the lagging members have the first entry.
// It does not ask whether they have the record of that member: Balsa must have sent it with the entry.
func (p *plot) loseEarly() {
	c := check.CheckerOf(p.w)
	var m *cluster.Member
	if leader := p.leader(); leader != nil {
		m = p.other(leader)
	}
	lacksFirstEntry := func(o *cluster.Member) bool { return !c.HasFirstEntry(o) }
	if m == nil || !isInFirstRecord(m) || slices.ContainsFunc(p.lagging, lacksFirstEntry) ||
		!mayBeLost(p.w, m, p.lagging) {
		p.later(p.loseEarly)
		return
	}
	p.wipe(m)
}

func isInFirstRecord(m *cluster.Member) bool {
	_, cfg := check.CheckerOf(m.W).CommittedConfiguration(firstRecord)
	recorded, _ := cfg.Member(m.ID)
	return recorded.Incarnation == m.Identity.Incarnation
}

// wipe restarts m on an empty directory, partitioned with the lagging members.
func (p *plot) wipe(m *cluster.Member) {
	p.lost = m
	p.partition()
	operator.Lose(m)
	m.Restart()
}

// remove replaces a member with the spare servers. Once it is removed, it rejoins.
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
		p.rejoin(leader)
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

// rejoin adds the removed member again with an empty directory, partitioned with the lagging members.
func (p *plot) rejoin(leader *cluster.Member) {
	w, m := p.w, p.lost
	if m.Up {
		m.Die(cluster.Death{})
	}
	operator.Empty(m)
	others := operator.LeftOut(m, operator.Wants(leader))
	operator.Wish(leader, append(others, raft.Member{ID: m.ID, Suffrage: raft.Voter}), false)
	for _, o := range p.lagging {
		if w.Chance(700) { // this breaks lease promises, but o's log is too short to win
			w.After(loop.Between(w.Rand, 0, 5*w.Knobs.Latency), func() { forceCampaign(w, o) })
		}
	}
	p.partition()
	operator.Install(m)
}

// partition isolates the lagging members together with the one that lost its directory, and schedules the plot's end.
func (p *plot) partition() {
	w := p.w
	side := map[raft.NodeID]bool{p.lost.ID: true}
	for _, o := range p.lagging {
		side[o.ID] = true
	}
	w.Network.Heal()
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

// Reunite ends the partitions between a lagging member and one that has lost its directory. Raft cannot be safe while
// the lagging one would mistake the new directory for the original, so the pair stays apart until it has a committed
// configuration on disk that rules that out. The partition must end then, because it may be the only peer left that can
// reject the other.
func Reunite(n *cluster.Network) {
	n.Parted = slices.DeleteFunc(n.Parted, func(pair [2]*cluster.Member) bool {
		m, lost := pair[0], pair[1]
		at, own := check.CheckerOf(n.W).ConfigurationOnDisk(m)
		known, in := own.Member(lost.ID)
		return at <= m.Commit && (!in || !check.MayBe(lost, known))
	})
}
