package scene

import (
	"slices"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/record"
)

// Members that are removed while they are cut off, and have to hear of it.

// demandStranger checks that a leader hears that it was removed, and stops, although its log is longer than the
// logs of those who removed it.
//
// The leader is cut off with many entries that nobody else has. All of them end in an earlier term than what is
// committed. So the leader is no member, however long its log is.
func demandStranger(w *cluster.World) {
	stranger, before := w.Leader(), w.Leader().Group.Status()
	if !before.Configuration.AtRest() || before.Configuration.Index > before.CommitIndex {
		return
	}
	w.Network.LeaveAlone(stranger)
	w.Tell("n%d is cut off, and will be removed", stranger.ID)
	const many = 30
	was := w.Knobs.ValueBytes
	w.Knobs.ValueBytes = 0 // small commands, or the leader would soon take no more
	for range many {
		write(w, stranger, 0)
	}
	w.Knobs.ValueBytes = was
	if removeCutOff(w, stranger); w.Failure != nil {
		return
	}
	// For five election timeouts the next leader goes on to tell it, if the link is whole.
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
	long := stranger.Up && stranger.Group.Status().LastIndex >= configured
	w.Network.Mend()
	DemandGone(w)
	w.ReachIf(record.StrangerIsTold, w.Failure == nil && long)
	operator.EndWishes(w, w.Now)
}

// removeCutOff checks that the others can remove a leader that is cut off.
func removeCutOff(w *cluster.World, stranger *cluster.Member) {
	for end := w.Now + w.Patience(); w.Failure == nil && !operator.Replaced(stranger); {
		if w.Now >= end {
			w.Fail("Liveness", "n%d is cut off for %v, and the others do not remove it: %v",
				stranger.ID, cluster.RecoveryMax, w.Leader())
			return
		}
		if l := w.Leader(); l != nil && l != stranger && len(operator.Requests.Of(l).Wishes) == 0 {
			isStranger := func(m raft.Member) bool { return m.ID == stranger.ID }
			operator.Wish(l, slices.DeleteFunc(operator.Wants(l), isStranger), false)
		}
		w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return operator.Replaced(stranger) })
	}
}

// demandLateWord checks that a member does not stop because it hears late that it was removed.
//
// The member is removed while it is cut off, and asks for votes. The responses say that it is no member any more,
// and are kept back. Meanwhile it is added again with the directory that it has. The responses arrive when the member
// knows that and hears no leader. It has heard of its removal and of more, so it must go on.
func demandLateWord(w *cluster.World) {
	m := anotherVoter(w)
	l := &lateWord{to: m}
	losing(w, l.keeps)
	defer letThrough(w)
	w.Network.LeaveAlone(m)
	m.Tell("is cut off, will be removed, and hears late of that")
	if demandMembers(w, func(want []raft.Member) []raft.Member { return without(m, want) }); w.Failure != nil {
		return
	}
	// Those that do not lead may respond to it. The leader would bring it the log.
	for _, o := range check.Voters(w) {
		if o != w.Leader() {
			w.Network.Link(m.ID, o.ID).Cut, w.Network.Link(o.ID, m.ID).Cut = false, false
		}
	}
	w.Run(w.Now+4*w.Knobs.ElectionTimeout(), func() bool { return len(l.words) > 0 })
	w.Network.Mend()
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
	w.Run(w.Now+w.Knobs.ElectionTimeout(), nil) // until the member hears no leader any more
	m.Tell("hears now that it was removed, and is a member again")
	letThrough(w)
	for _, p := range l.words {
		w.Network.Arrive(p, m.ID)
	}
	w.Run(w.Now+4*w.Knobs.ElectionTimeout(), nil)
	w.ReachIf(record.ToldLate, w.Failure == nil && len(l.words) > 0)
	for _, o := range w.Members {
		o.Restart()
	}
	awaitLeader(w)
}

// lateWord keeps back what tells a member that it was removed.
type lateWord struct {
	to    *cluster.Member
	words []cluster.Packet
}

// keeps is a filter for these messages. It remembers them.
func (l *lateWord) keeps(p cluster.Packet, to raft.NodeID, m raft.Message) bool {
	if to != l.to.ID {
		return false
	}
	reply, ok := m.(raft.RequestVoteReply)
	if !ok || reply.Stranger == 0 {
		return false
	}
	l.words = append(l.words, p)
	return true
}
