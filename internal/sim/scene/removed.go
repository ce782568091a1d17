package scene

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Scenes with members that are removed while they are isolated, and must learn of it.

// demandRemovedLeaderStops checks that a leader learns that it was removed, and stops, although its log is longer than
// the logs of those who removed it.
//
// The leader is isolated with many entries that no other member has. They are all from an earlier term than the last
// committed entry. So the leader is not a member, however long its log is.
func demandRemovedLeaderStops(w *cluster.World) {
	removed, before := w.Leader(), w.Leader().Group.Status()
	if !before.Configuration.AtRest() || before.Configuration.Index > before.CommitIndex {
		return
	}
	w.Network.LeaveAlone(removed)
	w.Logf("n%d is cut off, and will be removed", removed.ID)
	const many = 30
	saved := w.Knobs.ValueBytes
	w.Knobs.ValueBytes = 0 // small commands, or the leader would soon reject them
	for range many {
		write(w, removed, 0)
	}
	w.Knobs.ValueBytes = saved
	if removeIsolated(w, removed); w.Failure != nil {
		return
	}
	// The next leader keeps notifying it for five election timeouts, which works if the link is intact.
	if w.Chance(700) {
		w.Run(w.Now+5*w.Knobs.ElectionTimeout(), nil)
	}
	if w.Failure != nil {
		return
	}
	configured := raft.Index(0)
	if l := w.Leader(); l != nil {
		configured = l.Group.Status().Configuration.Index
	}
	long := removed.Up && removed.Group.Status().LastIndex >= configured
	w.Network.Heal()
	DemandGone(w)
	w.ReachIf(record.RemovedIsNotified, w.Failure == nil && long)
	operator.EndWishes(w, w.Now)
}

// removeIsolated checks that the others can remove an isolated leader.
func removeIsolated(w *cluster.World, isolated *cluster.Member) {
	for end := w.Now + w.Patience(); w.Failure == nil && !operator.Replaced(isolated); {
		if w.Now >= end {
			w.Fail("Liveness", "n%d is cut off for %v, and the others do not remove it: %v",
				isolated.ID, cluster.RecoveryMax, w.Leader())
			return
		}
		if l := w.Leader(); l != nil && l != isolated && len(operator.Requests.Of(l).Wishes) == 0 {
			isIsolated := func(m raft.Member) bool { return m.ID == isolated.ID }
			operator.Wish(l, slices.DeleteFunc(operator.Wants(l), isIsolated), false)
		}
		w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return operator.Replaced(isolated) })
	}
}

// demandStaleRemovalIgnored checks that a member does not stop because of a delayed notice of its removal.
//
// The member is removed while it is isolated, and requests votes. The responses say that it is no longer a member, and
// are delayed. Meanwhile it is added again with the same directory. The responses arrive when the member knows that,
// and has no leader. Its log has both the removal and the later addition, so it must keep running.
func demandStaleRemovalIgnored(w *cluster.World) {
	m := anotherVoter(w)
	l := &removalDelayer{to: m}
	dropOnSend(w, l.intercept)
	defer clearFilters(w)
	w.Network.LeaveAlone(m)
	m.Logf("is cut off, will be removed, and learns of that late")
	if demandMembers(w, func(want []raft.Member) []raft.Member { return without(m, want) }); w.Failure != nil {
		return
	}
	// Only followers may respond to it. The leader would replicate the log to it.
	for _, o := range check.Voters(w) {
		if o != w.Leader() {
			w.Network.Link(m.ID, o.ID).Cut, w.Network.Link(o.ID, m.ID).Cut = false, false
		}
	}
	w.Run(w.Now+4*w.Knobs.ElectionTimeout(), func() bool { return len(l.held) > 0 })
	w.Network.Heal()
	demandMembers(w, func(want []raft.Member) []raft.Member {
		return append(without(m, want), raft.Member{ID: m.ID, Suffrage: raft.Voter})
	})
	if leader := w.Leader(); w.Failure != nil || leader == nil || leader == m || !m.Up {
		return
	}
	w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return m.Commit >= check.CheckerOf(w).CommittedTo() })
	for _, o := range w.Members {
		if o != m && o.Up {
			o.Die(cluster.Death{})
		}
	}
	w.Run(w.Now+w.Knobs.ElectionTimeout(), nil) // until the member has lost its leader
	m.Logf("gets the delayed notice of its removal, but is a member again")
	clearFilters(w)
	for _, p := range l.held {
		w.Network.Arrive(p, m.ID)
	}
	w.Run(w.Now+4*w.Knobs.ElectionTimeout(), nil)
	w.ReachIf(record.NotifiedLate, w.Failure == nil && len(l.held) > 0)
	for _, o := range w.Members {
		o.Restart()
	}
	awaitLeader(w)
}

// removalDelayer holds back the messages that notify a member that it was removed.
type removalDelayer struct {
	to   *cluster.Member
	held []cluster.Packet
}

// intercept is a filter that matches these messages, and saves them.
func (l *removalDelayer) intercept(p cluster.Packet, to raft.NodeID, m raft.Message) bool {
	if to != l.to.ID {
		return false
	}
	reply, ok := m.(raft.RequestVoteReply)
	if !ok || reply.Stranger == 0 {
		return false
	}
	l.held = append(l.held, p)
	return true
}
