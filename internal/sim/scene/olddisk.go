package scene

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Scenes with old disks that were replaced but kept. Such a disk is started instead of the new one, and its votes and
// acknowledgements must not count.

// demandLeaving checks that the old directory's vote does not elect a member that is leaving.
//
// A member is removed, and the leader fails before the member knows that this is committed. It campaigns, because it
// may be the only one that knows of the change (§4.2.2, figure 4.6). Another member's disk was replaced earlier, and
// its old disk is started at that moment. Without the old directory's vote, the remaining voters are one short of a
// quorum.
func demandLeaving(w *cluster.World) {
	leaves, back := drawLeaving(w)
	if back == nil {
		return
	}
	back.Die(cluster.Death{})
	back.Standing = cluster.IsSpare // it stays down until it is added again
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
		startOldDir(w, leader, leaves, back)
		w.Run(w.Now+10*w.Knobs.ElectionTimeout(), nil)
		w.ReachIf(record.OldWhileLeaving, w.Failure == nil && leaves.Up && isLeaving())
	}
	operator.EndOld(back)
	endChange(w)
}

// drawLeaving draws the member that leaves, and the one whose disk is replaced first. Both are nil if there are too few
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

// votersOfAtLeast returns the voters if there are at least n. If there are too few, it first adds one spare server. It
// returns nil if they are still too few, or if there is no leader.
func votersOfAtLeast(w *cluster.World, n int) []*cluster.Member {
	if m := newcomer(w); m != nil && len(check.Voters(w)) < n {
		demandMembers(w, func(want []raft.Member) []raft.Member {
			return append(without(m, want), raft.Member{ID: m.ID, Suffrage: raft.Voter})
		})
	}
	if w.Failure != nil || w.Leader() == nil || len(check.Voters(w)) < n {
		return nil
	}
	return check.Voters(w)
}

// startOldDir stops the leader and starts the old directory. The other voters that keep running are one vote short of a
// quorum.
func startOldDir(w *cluster.World, leader, leaves, back *cluster.Member) {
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
	w.Logf("n%d leaves and does not know that this is committed, n%d runs in its old data directory,"+
		" and without it the rest are one short of a quorum of %v", leaves.ID, back.ID, cfg.Configuration)
}

// oldConnection is the state of demandOldConnected.
type oldConnection struct {
	w    *cluster.World
	away *cluster.Member // it misses the replacement of back's disk
	back *cluster.Member // it restarts in its old directory
	rest []*cluster.Member
}

// demandOldConnected checks that an old directory cannot vote over a connection that was established before the peer
// learned of its replacement.
//
//  1. Member away is cut off while the disk of member back is replaced (replace).
//  2. The old disk is started in place of the new one. Neither away nor the old directory knows of the replacement,
//     so they connect (connect).
//  3. A leader that has just started notifies away of the replacement. It does not know yet that this is committed;
//     soon after it is (inform).
//  4. The rest loses members until it is one vote short of a quorum (elect).
//
// After step 3 the connection's handshake is outdated. So the connection must be closed at once, and not by chance:
// otherwise the old directory's vote would count in step 4.
func demandOldConnected(w *cluster.World) {
	c := drawOldConnection(w)
	if c == nil {
		return
	}
	c.away.Logf("is away, and the disk of n%d is to be replaced, and started all the same", c.back.ID)
	c.holdSnapshots(true)
	if c.replace() && c.connect() && c.inform() {
		c.elect()
	}
	clearFilters(w)
	c.holdSnapshots(false)
	operator.EndOld(c.back)
	for _, m := range w.Members {
		m.Restart()
	}
	w.Network.Heal()
	if w.Failure == nil {
		operator.SettleMembers(w)
		DemandGone(w)
	}
}

// drawOldConnection draws the members' roles. It returns nil if the rest is not a quorum, or if every member has lost a
// disk before.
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

// holdSnapshots blocks or unblocks the snapshots of the rest. A member that starts from a snapshot knows that
// everything up to it is committed. Members without full snapshots must take one for back, so they are never blocked.
func (c *oldConnection) holdSnapshots(held bool) {
	if cluster.KeepAlone(c.w) {
		return
	}
	for _, m := range c.rest {
		hold(m, host.PartSnapshotter, held)
	}
}

// isolate cuts a member off from all others but those in with.
func (c *oldConnection) isolate(m *cluster.Member, with ...*cluster.Member) {
	for _, o := range c.w.Members {
		cut := o != m && !slices.Contains(with, o)
		c.w.Network.Link(m.ID, o.ID).Cut, c.w.Network.Link(o.ID, m.ID).Cut = cut, cut
	}
}

// replace replaces back's disk, sometimes twice. In that case back leads with the first new disk, and away learns of
// that disk but of nothing else.
func (c *oldConnection) replace() bool {
	w := c.w
	lose := func() {
		c.back.Die(cluster.Death{})
		c.back.Standing = cluster.IsSpare // it stays down until it is added again
		replaceDisk(w, c.back)
	}
	dropOnSend(w, appendReplies(c.away))
	c.isolate(c.away)
	lose()
	if w.Failure == nil && w.Chance(700) {
		if !transferTo(w, c.back) {
			return false
		}
		w.Network.Heal()
		w.Run(w.Now+20*w.Knobs.ElectionTimeout(), func() bool { return c.away.Group.Status().Leader == c.back.ID })
		c.isolate(c.away)
		if !transferTo(w, c.rest[0]) {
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

// inform restarts the rest, and makes its next leader notify away of the replacement before that leader has committed
// anything: until then the AppendEntries replies of the rest are dropped.
func (c *oldConnection) inform() bool {
	w := c.w
	for _, m := range c.rest {
		m.Die(cluster.Death{})
	}
	clearFilters(w)
	dropOnSend(w, appendReplies(c.rest...))
	for _, m := range c.rest {
		m.Restart()
	}
	c.holdSnapshots(true)
	knows := func() bool {
		member, _ := c.away.Group.Configuration().Member(c.back.ID)
		return member.Incarnation == c.back.Shelf.Identity.Incarnation
	}
	for end := w.Now + 20*w.Knobs.ElectionTimeout(); w.Failure == nil && !knows() && w.Now < end; {
		w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return slices.Contains(c.rest, w.Leader()) })
		if leader := w.Leader(); leader != nil {
			c.isolate(c.away, leader, c.back)
			w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return knows() || w.Leader() != leader })
		}
	}
	clearFilters(w)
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

// elect leaves away and the old directory with part of the rest, one vote short of a quorum, and gives them time to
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
