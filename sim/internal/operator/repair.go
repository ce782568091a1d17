package operator

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
)

// Mend ends whatever is wrong with a member and its disk.
func Mend(m *cluster.Member) {
	m.Strike = nil
	for _, f := range m.W.Hooks.Mended {
		f(m)
	}
	MakeRoom(m)
	m.Disk.SlowUntil, m.SlowMachine, m.StuckUntil = 0, 0, 0
	m.Resume()
	EndOld(m)
	mendEmbedded(m)
	m.Restart()
}

// MakeRoom ends the lack of space on a member's disk.
func MakeRoom(m *cluster.Member) {
	if m.Disk.IsFull {
		m.Disk.IsFull, m.Disk.NoNames, m.Disk.WasFull = false, false, m.Incarnation
		m.Disk.FS.SetCapacity(0)
		freeEmbeddedSpace(m)
		m.Tell("has room on its disk")
	}
}

// freeEmbeddedSpace frees space on the disk of an embedder's state machine.
func freeEmbeddedSpace(m *cluster.Member) {
	if m.W.Embedder != nil {
		m.W.Embedder.Limit(m, -1)
	}
}

// mendEmbedded takes a corrupt disk away from an embedder's state machine.
func mendEmbedded(m *cluster.Member) {
	if m.W.Embedder != nil && m.W.Failure == nil {
		m.W.Embedder.Replace(m)
	}
}

// LeaveDown records that a member's data directory cannot be repaired. Its operator does not start it any more.
func LeaveDown(m *cluster.Member) {
	m.Standing, m.Disk.Refuses = cluster.IsRefused, true
	m.Tell("is left down, because its folder is damaged")
	if m.Up {
		m.Die(cluster.Death{})
	}
}

// Lost returns the members whose data directories are lost or beyond repair, and which are not replaced yet.
func Lost(w *cluster.World) (ids []raft.NodeID) {
	for _, m := range w.Members {
		if (m.Wiped || m.Disk.Refuses) && !Replaced(m) {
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
		if m.Disk.Rotten && !m.Disk.Refuses && w.Failure == nil {
			w.Fail("Liveness", "all faults ended %v ago, and n%d does not heal: %v; %v",
				cluster.RecoveryMax, m.ID, check.Unhealed(m), m)
		}
	}
}

// Replaced reports whether the cluster has gone on without m, by its last configuration.
func Replaced(m *cluster.Member) bool {
	c := check.CheckerOf(m.W)
	at, cfg := c.CommittedConfiguration(c.CommittedTo())
	_, in := cfg.Member(m.ID)
	return !in && c.ConfigurationsSettled(at)
}

// SettleMembers repairs what is left of changes and losses, once everything else is mended.
func SettleMembers(w *cluster.World) {
	settled := func() bool { return areSettled(w) }
	for end := w.Now + w.Patience(); w.Failure == nil && !settled(); {
		if w.Now >= end {
			failUnhealed(w)
			w.Fail("Liveness", "everything is mended for %v, and the members are not settled: %v, lost %v",
				cluster.RecoveryMax, w.Leader(), Lost(w))
			return
		}
		repairMembers(w)
		w.Run(w.Now+time.Second, settled)
	}
	for _, m := range w.Members {
		if m.Disk.Rotten && !m.Disk.Refuses && w.Failure == nil { // it was removed, and has no peers any more
			LeaveDown(m)
		}
	}
	EndWishes(w, w.Now) // they may wait at a leader that has handed over since
}

// areSettled reports whether no change of the members is left, and all of them are well.
func areSettled(w *cluster.World) bool {
	leader := w.Leader()
	if leader == nil || leader.Group.Err() != nil {
		return false // a leader that has stopped leads nobody, and the next one may have a change in its log
	}
	s := leader.Group.Status()
	if !s.Configuration.AtRest() || s.Configuration.Index > s.CommitIndex {
		return false
	}
	return !slices.ContainsFunc(s.Configuration.Members, func(known raft.Member) bool {
		m := w.Member(known.ID)
		return m.Standing != cluster.IsMember || IsOutdated(m, leader) || m.Wiped || mistaken(m, known) || m.Disk.Rotten
	})
}

// repairMembers does what an operator does when all else is mended. It starts the servers that are to be members,
// and asks for lost ones to be removed.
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
			Lose(m) // its operator gives it up, and then replaces it
			lost = Lost(w)
		}
		if (slices.Contains(lost, known.ID) || mistaken(m, known)) && known.Target != raft.NonMember {
			missing = true
		} else if known.Target != raft.NonMember {
			want = append(want, raft.Member{ID: known.ID, Suffrage: known.Target, Priority: known.Priority})
		}
	}
	if !slices.ContainsFunc(want, isVoter) { // the change in progress was to leave only lost voters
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

// IsOutdated reports whether a member can never follow the leader again. Its own configuration is old and records
// another data directory of the leader, so it rejects the leader. And no voter that it can ask for a vote is still a
// member, so nobody can tell it better.
func IsOutdated(m *cluster.Member, leader *cluster.Member) bool {
	if !m.Up || m == leader || m.Host.Admit(leader.ID, leader.Identity.Incarnation) == nil {
		return false
	}
	own, now := m.Group.Configuration(), leader.Group.Configuration()
	return !slices.ContainsFunc(own.Members, func(o raft.Member) bool {
		other := m.W.Member(o.ID)
		if other == m || other == leader || !other.Up {
			return false
		}
		hears := m.W.Network.HearEachOther(m, other) && m.W.Network.HearEachOther(other, leader)
		isMember := check.CheckerOf(m.W).IsMember(now.Configuration, o.ID)
		return hears && own.IsVoter(o.ID) && isMember && m.Host.Admit(o.ID, other.Identity.Incarnation) == nil
	})
}

// mistaken reports whether the cluster takes another data directory for the server's own. It records the directory that
// shows itself first after the server was added, and that can be the old one. Then the operator has to remove the
// server once more.
func mistaken(m *cluster.Member, known raft.Member) bool {
	return m.Recycled && m.Up && !check.MayBe(m, known)
}
