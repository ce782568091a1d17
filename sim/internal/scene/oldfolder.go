package scene

import (
	"slices"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/record"
)

// Old disks that were replaced and not thrown away. Such a disk is started in place of the new one, and what its
// directory says must count for nothing.

// demandLeaving checks that the old directory's vote does not elect a member that is leaving.
//
// A member is removed, and does not know yet that this is committed when the leader is gone. It stands for
// election, because it may be the only one that knows of the change (§4.2.2, figure 4.6). Another member's disk
// was replaced some time ago, and its old disk is started at that moment. Without the old directory's vote, the
// voters that are left are one too few.
func demandLeaving(w *cluster.World) {
	leaves, back := drawLeaving(w)
	if back == nil {
		return
	}
	back.Die(cluster.Death{})
	back.Standing = cluster.IsSpare // nobody starts it until it is a member again
	if replaceDisk(w, back); w.Failure != nil {
		return
	}
	leader := w.Leader()
	if leader == nil || leader == leaves || leader == back {
		return
	}
	w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return len(operator.Requests.Of(leader).Wishes) == 0 })
	operator.WishFor(leader, without(leaves, operator.Wants(leader)), false, 0)
	isLeaving := func() bool {
		s := leaves.Group.Status()
		_, in := s.Configuration.Member(leaves.ID)
		return !in && s.Configuration.Index > s.CommitIndex
	}
	w.Run(w.Now+10*w.Knobs.ElectionTimeout(), func() bool { return !leaves.Up || !leader.Up || isLeaving() })
	if w.Failure == nil && leaves.Up && leader.Up && isLeaving() {
		startOldAmid(w, leader, leaves, back)
		w.Run(w.Now+10*w.Knobs.ElectionTimeout(), nil)
		w.ReachIf(record.OldWhileLeaving, w.Failure == nil && leaves.Up && isLeaving())
	}
	operator.EndOld(back)
	endChange(w)
}

// drawLeaving draws which member is to leave, and which one's disk is replaced before; nil if there are too few
// voters.
func drawLeaving(w *cluster.World) (leaves, back *cluster.Member) {
	voters := votersOfAtLeast(w, 4)
	if voters == nil {
		return nil, nil
	}
	for _, i := range w.Rand.Perm(len(voters)) {
		switch m := voters[i]; {
		case m == w.Leader():
		case leaves == nil:
			leaves = m
		default:
			back = m
		}
	}
	return leaves, back
}

// votersOfAtLeast returns the voters if there are so many of them. If one is lacking, it adds a spare server
// first. It returns nil if they are still too few, or if nobody leads.
func votersOfAtLeast(w *cluster.World, least int) []*cluster.Member {
	if m := newcomer(w); m != nil && len(check.Voters(w)) < least {
		demandMembers(w, func(want []raft.Member) []raft.Member {
			return append(without(m, want), raft.Member{ID: m.ID, Suffrage: raft.Voter})
		})
	}
	if w.Failure != nil || w.Leader() == nil || len(check.Voters(w)) < least {
		return nil
	}
	return check.Voters(w)
}

// startOldAmid ends the leader and starts the old directory. So many of the others go on that they lack one vote.
func startOldAmid(w *cluster.World, leader, leaves, back *cluster.Member) {
	w.Network.LeaveAlone(leader)
	leader.Die(cluster.Death{})
	cfg := leaves.Group.Status().Configuration
	left := len(cfg.Voters()) / 2
	for _, id := range cfg.Voters() {
		switch m := w.Member(id); {
		case m == leader || m == back || m == leaves:
		case left > 0:
			left--
		case m.Up:
			m.Die(cluster.Death{})
		}
	}
	operator.UseOld(back)
	w.Tell("n%d leaves and does not know that this is committed, n%d runs in its old folder,"+
		" and without it a majority of %v is one too few", leaves.ID, back.ID, cfg.Configuration)
}

// oldConnection is the situation of demandOldConnected.
type oldConnection struct {
	w    *cluster.World
	away *cluster.Member // it does not hear that back's disk is replaced
	back *cluster.Member // it comes back in its old directory
	rest []*cluster.Member
}

// demandOldConnected checks that an old directory elects nobody over a connection that was made before the other end
// knew better.
//
//  1. Member away is cut off while the disk of member back is replaced (replace).
//  2. The old disk is started in place of the new one. Neither away nor the old directory knows of the replacement,
//     so they connect (connect).
//  3. A leader that has just started tells away of the replacement. It does not know yet that this is committed;
//     soon after it is (inform).
//  4. The rest loses so many members that it lacks one vote (elect).
//
// What the connection was made by is outdated after step 3. So the connection must end at once, and not by chance:
// otherwise what the old directory says would count in step 4.
func demandOldConnected(w *cluster.World) {
	c := drawOldConnection(w)
	if c == nil {
		return
	}
	c.away.Tell("is away, and the disk of n%d is to be replaced, and started all the same", c.back.ID)
	c.holdSnapshots(true)
	if c.replace() && c.connect() && c.inform() {
		c.elect()
	}
	letThrough(w)
	c.holdSnapshots(false)
	operator.EndOld(c.back)
	for _, m := range w.Members {
		m.Restart()
	}
	w.Network.Mend()
	if w.Failure == nil {
		operator.SettleMembers(w)
		DemandGone(w)
	}
}

// drawOldConnection draws the members' parts. It returns nil if the rest is no majority, or if each member has
// lost a disk before.
func drawOldConnection(w *cluster.World) *oldConnection {
	voters := votersOfAtLeast(w, 5)
	if voters == nil {
		return nil
	}
	c := &oldConnection{w: w}
	for _, i := range w.Rand.Perm(len(voters)) {
		switch m := voters[i]; {
		case m == w.Leader():
			c.rest = append(c.rest, m)
		case c.away == nil:
			c.away = m
		case c.back == nil && !m.Wiped: // otherwise there is no old disk to start
			c.back = m
		default:
			c.rest = append(c.rest, m)
		}
	}
	if c.back == nil {
		return nil
	}
	return c
}

// holdSnapshots keeps the rest from taking snapshots, or lets it. A member that starts with a snapshot knows that
// all up to there is committed. Members without whole snapshots have to take one for back, so they are let.
func (c *oldConnection) holdSnapshots(yes bool) {
	if cluster.KeepAlone(c.w) {
		return
	}
	for _, m := range c.rest {
		hold(m, host.PartSnapshotter, yes)
	}
}

// isolate cuts a member off from all others but those in with.
func (c *oldConnection) isolate(m *cluster.Member, with ...*cluster.Member) {
	for _, o := range c.w.Members {
		cut := o != m && !slices.Contains(with, o)
		c.w.Network.Link(m.ID, o.ID).Cut, c.w.Network.Link(o.ID, m.ID).Cut = cut, cut
	}
}

// replace has back's disk replaced, perhaps twice. In that case back leads with the first new disk, and away is
// told of that one, and of nothing else.
func (c *oldConnection) replace() bool {
	w := c.w
	lose := func() {
		c.back.Die(cluster.Death{})
		c.back.Standing = cluster.IsSpare // nobody starts it until it is a member again
		replaceDisk(w, c.back)
	}
	losing(w, logReplies(c.away))
	c.isolate(c.away)
	lose()
	if w.Failure == nil && w.Chance(700) {
		if !handLead(w, c.back) {
			return false
		}
		w.Network.Mend()
		w.Run(w.Now+20*w.Knobs.ElectionTimeout(), func() bool { return c.away.Group.Status().Leader == c.back.ID })
		c.isolate(c.away)
		if !handLead(w, c.rest[0]) {
			return false
		}
		lose()
	}
	return w.Failure == nil && c.away.Up
}

// connect starts the old disk, alone with away, and waits until the two are connected.
func (c *oldConnection) connect() bool {
	w := c.w
	c.back.Die(cluster.Death{})
	c.isolate(c.back, c.away)
	c.isolate(c.away, c.back)
	operator.UseOld(c.back)
	joined := func(a, b *cluster.Member) bool { return w.Network.Link(a.ID, b.ID).Connection.Joins(a, b) }
	both := func() bool { return joined(c.away, c.back) && joined(c.back, c.away) }
	w.Run(w.Now+10*w.Knobs.ElectionTimeout(), both)
	return w.Failure == nil && both()
}

// inform starts the rest again, and has its next leader tell away of the replacement before that leader has
// committed anything: until then what the members of the rest say of their logs is lost.
func (c *oldConnection) inform() bool {
	w := c.w
	for _, m := range c.rest {
		m.Die(cluster.Death{})
	}
	letThrough(w)
	losing(w, logReplies(c.rest...))
	for _, m := range c.rest {
		m.Restart()
	}
	c.holdSnapshots(true)
	knows := func() bool {
		is, _ := c.away.Group.Configuration().Member(c.back.ID)
		return is.Incarnation == c.back.Shelf.Identity.Incarnation
	}
	for end := w.Now + 20*w.Knobs.ElectionTimeout(); w.Failure == nil && !knows() && w.Now < end; {
		w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return slices.Contains(c.rest, w.Leader()) })
		if leader := w.Leader(); leader != nil {
			c.isolate(c.away, leader, c.back)
			w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return knows() || w.Leader() != leader })
		}
	}
	letThrough(w)
	if w.Failure != nil || !knows() {
		return false
	}
	c.isolate(c.away, append(c.rest, c.back)...)
	committed := func() bool {
		l, last := w.Leader(), c.away.Commit
		return l != nil && last == check.CheckerOf(w).CommittedTo() && last == l.Group.Status().LastIndex
	}
	w.Run(w.Now+10*w.Knobs.ElectionTimeout(), committed)
	w.ReachIf(record.OldConnected, w.Failure == nil && committed())
	return w.Failure == nil && committed()
}

// elect leaves away and the old directory with so few of the rest that one vote is lacking, and gives them time to
// elect a leader.
func (c *oldConnection) elect() {
	w := c.w
	leader, left := w.Leader(), (len(c.rest)+2)/2-1
	for _, m := range c.rest {
		if m == leader || left == 0 {
			m.Die(cluster.Death{})
			continue
		}
		left--
	}
	c.isolate(c.back, c.away)
	c.isolate(c.away, append(c.rest, c.back)...)
	w.Run(w.Now+10*w.Knobs.ElectionTimeout(), nil)
}
