package operator

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// Rejoining servers. A removed member may be added again under the same ID with an empty data directory, as
// host.ErrRemoved advises. Its old directory may still exist, and be started by mistake instead of the new one. The old
// directory's votes and acknowledgements must then not count: it must be rejected, and must never lead. The new
// directory counts as a member with an empty log.
//
// One mistake is not simulated: two processes that run on copies of one directory. Their peers see one member, but each
// votes and acknowledges independently, so an apparent quorum may be too small. No algorithm that relies on its
// members' persistent state can tolerate that. balsa.Config.Dir documents this.

// Lose wipes a member's data directory.
func Lose(m *cluster.Member) {
	w, c := m.W, check.CheckerOf(m.W)
	w.Report.Wipes++
	w.Strikes(plan.FaultWipe, m)
	if m.Up {
		m.Die(cluster.Death{})
	}
	m.Logf("loses its data directory")
	m.Wiped = true
	m.Had = cluster.DirContent{Snapshot: c.SnapshotOf(m), Log: m.Disk.Durable.Clone()}
	m.Identity = host.Identity{}
	m.Disk = cluster.NewDisk()
}

// WouldBootstrapAgain reports whether the cluster could bootstrap again if m, one of its initial members, got an empty
// data directory.
//
// An empty directory cannot be distinguished from that of a member that has not started yet, unless a configuration
// records which directory m had. If m and the initial members without such a record are a quorum of the initial
// configuration, they can elect a leader and bootstrap again. Entries that m had committed together with some of them
// then exist only in the lost directory.
func WouldBootstrapAgain(w *cluster.World, m *cluster.Member) bool {
	isUnaware := func(o *cluster.Member) bool { return o == m || !check.CheckerOf(w).KnowsIncarnation(o, m) }
	return isInitial(m) && isInitialQuorum(w, isUnaware)
}

// WouldBootstrapAgainTogether is WouldBootstrapAgain for members that are wiped at once, in a cluster that has recorded
// all directories. An initial member that remains prevents a second bootstrap, but one that was added later does not:
// see docs/operate/membership.md.
func WouldBootstrapAgainTogether(w *cluster.World, wiped []*cluster.Member) bool {
	remains := func(o *cluster.Member) bool { return isInitial(o) && !slices.Contains(wiped, o) }
	bootstraps := func(o *cluster.Member) bool { return slices.Contains(wiped, o) && !o.Joins }
	return !slices.ContainsFunc(check.Cluster(w), remains) && isInitialQuorum(w, bootstraps)
}

func isInitial(m *cluster.Member) bool { return int(m.ID) <= m.W.Knobs.Members }

// isInitialQuorum reports whether a majority of the initial members satisfies is.
func isInitialQuorum(w *cluster.World, is func(*cluster.Member) bool) bool {
	n := 0
	for _, m := range w.Members[:w.Knobs.Members] {
		if is(m) {
			n++
		}
	}
	return n > w.Knobs.Members/2
}

// Empty gives a non-member an empty data directory to join with.
func Empty(m *cluster.Member) {
	m.Logf("gets an empty data directory to join with")
	if !m.Wiped {
		m.Old = detachDir(m)
	}
	m.W.Report.Recycled++
	m.Joins, m.Wiped, m.Had, m.Recycled, m.Standing = true, false, cluster.DirContent{}, true, cluster.IsSpare
	m.W.Network.Parted = slices.DeleteFunc(m.W.Network.Parted, func(pair [2]*cluster.Member) bool {
		return pair[0] == m || pair[1] == m
	})
	m.Emptied = append(m.Emptied, m.Identity.Incarnation)
	m.Identity = host.Identity{}
	m.Disk = cluster.NewDisk()
}

// Recycle turns a removed server into a new one with the same ID.
func Recycle(m *cluster.Member) {
	m.Standing = cluster.IsSpare
	if m.Up {
		m.Die(cluster.Death{})
	}
	Empty(m)
}

// MayComeBack reports whether a server can be added again. It empties the server's data directory if that is required,
// and sometimes otherwise. During the fault phase it is unknown whether it is required: repairMembers finds out later.
func MayComeBack(m *cluster.Member) bool {
	switch {
	case m.Up:
	case m.Standing == cluster.IsRejected && Replaced(m):
		Empty(m)
	case m.Standing == cluster.IsSpare:
		if m.Incarnation > 0 && Replaced(m) && (m.W.Chance(500) || !m.W.Chaos && knowsNoVoter(m)) {
			Empty(m)
		}
		return true
	}
	return m.Standing == cluster.IsSpare
}

// knowsNoVoter reports whether every voter that a server's data directory lists has left the cluster, or has a
// different directory. The server would reject all members, and has to be replaced.
func knowsNoVoter(m *cluster.Member) bool {
	c := check.CheckerOf(m.W)
	_, own := c.ConfigurationOnDisk(m)
	_, current := c.CommittedConfiguration(c.CommittedTo())
	return !slices.ContainsFunc(own.Members, func(o raft.Member) bool {
		return o.ID != m.ID && own.IsVoter(o.ID) && c.IsMember(current, o.ID) && check.MayBe(m.W.Member(o.ID), o)
	})
}

// CanStartOld reports whether a server has an old data directory, and the cluster has recorded its new one.
func CanStartOld(m *cluster.Member) bool {
	if m.Old == nil || m.Old.Disk.Rotten || m.Old.Identity.Incarnation == 0 || m.Shelf != nil {
		return false
	}
	if m.Standing != cluster.IsMember || m.Wiped || m.Identity.Incarnation == 0 {
		return false
	}
	if m.W.Knobs.Drawn.Has(plan.FaultMembers) || Changing(m.W) {
		// It could be removed again and added with the old directory, which would then be the valid one.
		return false
	}
	c := check.CheckerOf(m.W)
	at, cfg := c.CommittedConfiguration(c.CommittedTo())
	known, ok := cfg.Member(m.ID)
	return ok && cfg.AtRest() && c.ConfigurationsSettled(at) && known.Incarnation == m.Identity.Incarnation
}

// StartOld starts a server in its old data directory, for a while.
func StartOld(m *cluster.Member) {
	m.W.Strikes(plan.FaultRecycle, m)
	UseOld(m)
	m.W.After(loop.Between(m.W.Rand, 0, 3*m.W.Knobs.ElectionTimeout()), func() { EndOld(m) })
}

// UseOld starts a server in its old data directory, until EndOld.
func UseOld(m *cluster.Member) {
	if m.Up {
		m.Die(cluster.Death{})
	}
	m.Shelf = detachDir(m)
	attachDir(m, m.Old)
	m.Logf("is started in the data directory that it had before its removal")
	m.Restart()
}

// EndOld restarts a server in its current data directory, if it is running in the old one.
func EndOld(m *cluster.Member) {
	if m.Shelf == nil {
		return
	}
	if m.Up {
		m.Die(cluster.Death{})
	}
	m.Old = detachDir(m)
	attachDir(m, m.Shelf)
	m.Shelf, m.Standing = nil, cluster.IsMember
	m.Logf("is started in its current data directory again")
	m.Restart()
}

// detachDir returns a server's data directory, to be set aside for later use.
func detachDir(m *cluster.Member) *cluster.OldDir {
	FreeSpace(m) // nothing would free its space later
	contents := cluster.DirContent{Snapshot: check.CheckerOf(m.W).SnapshotOf(m), Log: m.Disk.Durable.Clone()}
	return &cluster.OldDir{Disk: m.Disk, Identity: m.Identity, Joins: m.Joins, Has: contents}
}

// attachDir gives a server a data directory that detachDir returned.
func attachDir(m *cluster.Member, f *cluster.OldDir) {
	m.Disk, m.Identity, m.Joins = f.Disk, f.Identity, f.Joins
}

// CheckOld checks that a member does not lead with the data directory that it had before its removal.
func CheckOld(m *cluster.Member, s raft.Status) {
	if m.Shelf != nil && s.Role == raft.Leader {
		m.W.Fail("Identity", "n%d was removed and rejoined with a new directory, but leads with the old one: %v",
			m.ID, s)
	}
}
