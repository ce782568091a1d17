package operator

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/raft"
)

// Heal ends all faults of a member and its disk.
func Heal(m *cluster.Member) {
	m.Strike = nil
	for _, f := range m.W.Hooks.Mended {
		f(m)
	}
	FreeSpace(m)
	m.Disk.SlowUntil, m.SlowMachine, m.StuckUntil = 0, 0, 0
	m.Resume()
	EndOld(m)
	replaceEmbeddedDisk(m)
	m.Restart()
}

// FreeSpace frees space on a member's full disk.
func FreeSpace(m *cluster.Member) {
	if m.Disk.IsFull {
		m.Disk.IsFull, m.Disk.NoNames, m.Disk.WasFull = false, false, m.Incarnation
		m.Disk.FS.SetCapacity(0)
		freeEmbeddedSpace(m)
		m.Logf("has free space on its disk again")
	}
}

// freeEmbeddedSpace frees space on the disk of an application's state machine.
func freeEmbeddedSpace(m *cluster.Member) {
	if m.W.Embedder != nil {
		m.W.Embedder.Limit(m, -1)
	}
}

// replaceEmbeddedDisk replaces the disk of an application's state machine, if it is corrupt.
func replaceEmbeddedDisk(m *cluster.Member) {
	if m.W.Embedder != nil && m.W.Failure == nil {
		m.W.Embedder.Replace(m)
	}
}

// LeaveDown records that a member's data directory cannot be repaired. The operator never restarts the member.
func LeaveDown(m *cluster.Member) {
	m.Standing, m.Disk.IsBeyondRepair = cluster.IsRejected, true
	m.Logf("is left down, because its data directory is corrupt")
	if m.Up {
		m.Die(cluster.Death{})
	}
}

// Lost returns the members whose data directories are lost or beyond repair, and which are not replaced yet.
func Lost(w *cluster.World) (ids []raft.NodeID) {
	for _, m := range w.Members {
		if (m.Wiped || m.Disk.IsBeyondRepair) && !Replaced(m) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Impaired returns the members that are lost, or have yet to heal.
func Impaired(w *cluster.World) (ids []raft.NodeID) {
	for _, m := range w.Members {
		if (m.Wiped || m.Disk.Rotten || m.Shelf != nil && m.Shelf.Disk.Rotten) && !Replaced(m) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// DemandHealed waits until all members have healed.
func DemandHealed(w *cluster.World) {
	w.Run(w.Now+w.Patience(), func() bool { return len(Impaired(w)) == 0 })
	failUnhealed(w)
}

func failUnhealed(w *cluster.World) {
	for _, m := range check.Cluster(w) {
		if m.Disk.Rotten && !m.Disk.IsBeyondRepair && w.Failure == nil {
			w.Fail("Liveness", "all faults ended %v ago, and n%d does not heal: %v; %v",
				cluster.RecoveryMax, m.ID, check.Unhealed(m), m)
		}
	}
}

// Replaced reports whether m is absent from the last committed configuration, and that configuration is settled.
func Replaced(m *cluster.Member) bool {
	c := check.CheckerOf(m.W)
	at, cfg := c.CommittedConfiguration(c.CommittedTo())
	_, in := cfg.Member(m.ID)
	return !in && c.ConfigurationsSettled(at)
}

// SettleMembers finishes pending membership changes and replaces lost members, once all other faults are healed.
func SettleMembers(w *cluster.World) {
	settled := func() bool { return areSettled(w) }
	for end := w.Now + w.Patience(); w.Failure == nil && !settled(); {
		if w.Now >= end {
			failUnhealed(w)
			w.Fail("Liveness", "all faults ended %v ago, and the membership has not settled: %v, lost %v",
				cluster.RecoveryMax, w.Leader(), Lost(w))
			return
		}
		repairMembers(w)
		w.Run(w.Now+time.Second, settled)
	}
	for _, m := range w.Members {
		if m.Disk.Rotten && !m.Disk.IsBeyondRepair && w.Failure == nil { // it was removed, and has no peers any more
			LeaveDown(m)
		}
	}
	EndWishes(w, w.Now) // they may be queued at a leader that has since transferred leadership
}

// areSettled reports whether no membership change is pending, and all members are healthy.
func areSettled(w *cluster.World) bool {
	leader := w.Leader()
	if leader == nil || leader.Group.Err() != nil {
		return false // the leader has stopped, and the next one may have a change in its log
	}
	s := leader.Group.Status()
	if !s.Configuration.AtRest() || s.Configuration.Index > s.CommitIndex {
		return false
	}
	return !slices.ContainsFunc(s.Configuration.Members, func(known raft.Member) bool {
		m := w.Member(known.ID)
		return m.Standing != cluster.IsMember || IsOutdated(m, leader) ||
			m.Wiped || hasWrongDir(m, known) || m.Disk.Rotten
	})
}

// repairMembers starts the servers that should be members, and requests the removal of lost ones. It is called once all
// other faults are healed.
func repairMembers(w *cluster.World) {
	leader := w.Leader()
	if leader == nil {
		return
	}
	lost := Lost(w)
	cfg := leader.Group.Status().Configuration
	var want []raft.Member
	missing := false
	for _, known := range cfg.Members {
		m := w.Member(known.ID)
		if known.Suffrage != raft.NonMember || known.Old != raft.NonMember {
			Install(m)
		}
		if IsOutdated(m, leader) {
			Lose(m) // the operator wipes it, and then replaces it
			lost = Lost(w)
		}
		if (slices.Contains(lost, known.ID) || hasWrongDir(m, known)) && known.Target != raft.NonMember {
			missing = true
		} else if known.Target != raft.NonMember {
			want = append(want, raft.Member{ID: known.ID, Suffrage: known.Target, Priority: known.Priority})
		}
	}
	if !slices.ContainsFunc(want, isVoter) { // the change in progress would leave only lost voters
		want = remaining(w, cfg.Configuration, lost)
	}
	if missing && len(Requests.Of(leader).Wishes) == 0 {
		Wish(leader, want, false)
	}
}

func isVoter(m raft.Member) bool { return m.Suffrage == raft.Voter }

// remaining returns all members of a configuration but the lost ones, as voters.
func remaining(w *cluster.World, cfg raft.Configuration, lost []raft.NodeID) (want []raft.Member) {
	for _, m := range cfg.Members {
		if !slices.Contains(lost, m.ID) {
			want = append(want, raft.Member{ID: m.ID, Suffrage: raft.Voter})
		}
	}
	return want
}

// IsOutdated reports whether a member can never follow the leader again. Its configuration is stale and records a
// different data directory for the leader, so it rejects the leader. And no voter that it can ask for a vote is still a
// member, so none can correct it.
func IsOutdated(m *cluster.Member, leader *cluster.Member) bool {
	if !m.Up || m == leader || m.Host.Admit(leader.ID, leader.Identity.Incarnation) == nil {
		return false
	}
	own, current := m.Group.Configuration(), leader.Group.Configuration()
	return !slices.ContainsFunc(own.Members, func(o raft.Member) bool {
		other := m.W.Member(o.ID)
		if other == m || other == leader || !other.Up {
			return false
		}
		connected := m.W.Network.HearEachOther(m, other) && m.W.Network.HearEachOther(other, leader)
		isMember := check.CheckerOf(m.W).IsMember(current.Configuration, o.ID)
		return connected && own.IsVoter(o.ID) && isMember && m.Host.Admit(o.ID, other.Identity.Incarnation) == nil
	})
}

// hasWrongDir reports whether the cluster has recorded the wrong data directory for a server. It records the first
// directory that it sees after the server was added, which can be the old one. The operator then has to remove the
// server again.
func hasWrongDir(m *cluster.Member, known raft.Member) bool {
	return m.Recycled && m.Up && !check.MayBe(m, known)
}
