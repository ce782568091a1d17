package operator

import (
	"slices"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/plan"
)

// Servers that come back. A member that was removed may become one again under its id, with an empty data directory:
// host.ErrRemoved tells its operator to do that. Its old directory may still be there, and be started by mistake in
// place of the new one. Then this must hold: the old directory's votes and acknowledgements do not count any more, it
// is rejected, and it leads nobody. The new directory counts as one that knows nothing.
//
// One mistake is not tried: two processes with copies of one directory. To everybody they are the same member, but
// each votes and acknowledges for itself, so what a majority has said may have been said by fewer servers. No
// algorithm that rests on what its members remember can bear that. balsa.Config.Dir says so.

// Lose takes a member's data directory away.
func Lose(m *cluster.Member) {
	w, c := m.W, check.CheckerOf(m.W)
	w.Report.Wipes++
	w.Strikes(plan.FaultWipe, m)
	if m.Up {
		m.Die(cluster.Death{})
	}
	m.Tell("loses its data folder")
	m.Wiped = true
	m.Had = cluster.Folder{Snapshot: c.SnapshotOf(m), Log: m.Disk.Durable.Clone()}
	m.Identity = host.Identity{}
	m.Disk = cluster.NewDisk()
}

// WouldBeginAnew reports whether the cluster could bootstrap again if m, one of its initial members, got an empty
// data directory.
//
// An empty directory cannot be distinguished from that of a member that has not started yet, unless a configuration
// records which directory m had. Suppose that m and those first members that have no such record are a majority of the
// first configuration. Then they can elect a leader and bootstrap again. What m had committed together with some of
// them is in the lost directory alone.
func WouldBeginAnew(w *cluster.World, m *cluster.Member) bool {
	ignorant := 0
	for _, o := range w.Members[:w.Knobs.Members] {
		if o == m || !check.CheckerOf(w).KnowsFolder(o, m) {
			ignorant++
		}
	}
	return int(m.ID) <= w.Knobs.Members && ignorant > w.Knobs.Members/2
}

// Empty gives a server that is no member an empty data directory, to join with.
func Empty(m *cluster.Member) {
	m.Tell("is given an empty data folder, to join with")
	if !m.Wiped {
		m.Old = putAway(m)
	}
	m.W.Report.Recycled++
	m.Joins, m.Wiped, m.Had, m.Recycled, m.Standing = true, false, cluster.Folder{}, true, cluster.IsSpare
	m.W.Network.Parted = slices.DeleteFunc(m.W.Network.Parted, func(pair [2]*cluster.Member) bool {
		return pair[0] == m || pair[1] == m
	})
	m.Emptied = append(m.Emptied, m.Identity.Incarnation)
	m.Identity = host.Identity{}
	m.Disk = cluster.NewDisk()
}

// Recycle makes a server that was removed a new one, but for its id.
func Recycle(m *cluster.Member) {
	m.Standing = cluster.IsSpare
	if m.Up {
		m.Die(cluster.Death{})
	}
	Empty(m)
}

// MayComeBack reports whether a server can be made a member again. If its data directory must be emptied first,
// MayComeBack does that, and sometimes in other cases too. While faults happen nobody knows whether a directory must
// be emptied: repairMembers finds out later.
func MayComeBack(m *cluster.Member) bool {
	switch {
	case m.Up:
	case m.Standing == cluster.IsRefused && Replaced(m):
		Empty(m)
	case m.Standing == cluster.IsSpare:
		if m.Incarnation > 0 && Replaced(m) && (m.W.Chance(500) || !m.W.Chaos && knowsNobody(m)) {
			Empty(m)
		}
		return true
	}
	return m.Standing == cluster.IsSpare
}

// knowsNobody reports whether every voter that a server's data directory knows has left the cluster, or has another
// directory. The server would reject all members, and has to be replaced.
func knowsNobody(m *cluster.Member) bool {
	c := check.CheckerOf(m.W)
	_, own := c.ConfigurationOnDisk(m)
	_, now := c.CommittedConfiguration(c.CommittedTo())
	return !slices.ContainsFunc(own.Members, func(o raft.Member) bool {
		return o.ID != m.ID && own.IsVoter(o.ID) && c.IsMember(now, o.ID) && check.MayBe(m.W.Member(o.ID), o)
	})
}

// CanStartOld reports whether a server has an old data directory, and the cluster knows it with the new one.
func CanStartOld(m *cluster.Member) bool {
	if m.Old == nil || m.Old.Disk.Rotten || m.Old.Identity.Incarnation == 0 || m.Shelf != nil {
		return false
	}
	if m.Standing != cluster.IsMember || m.Wiped || m.Identity.Incarnation == 0 {
		return false
	}
	if m.W.Knobs.Drawn.Has(plan.FaultMembers) || Changing(m.W) {
		// it could be removed once more and added with the old directory, which would then be the right one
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
	m.Shelf = putAway(m)
	takeOut(m, m.Old)
	m.Tell("is started in the folder that it had before it was removed")
	m.Restart()
}

// EndOld starts a server in its own data directory again, if it runs in the old one.
func EndOld(m *cluster.Member) {
	if m.Shelf == nil {
		return
	}
	if m.Up {
		m.Die(cluster.Death{})
	}
	m.Old = putAway(m)
	takeOut(m, m.Shelf)
	m.Shelf, m.Standing = nil, cluster.IsMember
	m.Tell("is started in its own folder again")
	m.Restart()
}

// putAway returns a server's data directory as one that is not used.
func putAway(m *cluster.Member) *cluster.OldFolder {
	MakeRoom(m) // nobody would give it any later
	has := cluster.Folder{Snapshot: check.CheckerOf(m.W).SnapshotOf(m), Log: m.Disk.Durable.Clone()}
	return &cluster.OldFolder{Disk: m.Disk, Identity: m.Identity, Joins: m.Joins, Has: has}
}

// takeOut gives a server a data directory that was put away.
func takeOut(m *cluster.Member, f *cluster.OldFolder) {
	m.Disk, m.Identity, m.Joins = f.Disk, f.Identity, f.Joins
}

// CheckOld checks that a member does not lead with the data directory with which it was removed.
func CheckOld(m *cluster.Member, s raft.Status) {
	if m.Shelf != nil && s.Role == raft.Leader {
		m.W.Fail("Identity", "n%d was removed and has come back with another folder, and leads with the old one: %v",
			m.ID, s)
	}
}
