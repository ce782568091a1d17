package scene

import (
	"slices"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/record"
)

// Servers that were removed and come back under their ids. A server that comes back with an empty directory has
// forgotten what it acknowledged and whom it voted for. It counts for nothing until its log says that it is a
// member again.

// demandComeback checks that a server whose disk was lost can be removed, and comes back with an empty one.
func demandComeback(w *cluster.World) {
	leader := w.Leader()
	var m *cluster.Member
	for _, o := range check.Voters(w) {
		if o != leader && (m == nil || w.Chance(500)) {
			m = o
		}
	}
	own, _ := leader.Group.Status().Configuration.Member(m.ID)
	removeLost(w, m)
	if w.Failure != nil {
		return
	}
	operator.Empty(m)
	installSoon(w, m)
	addAgain(w, own)
}

// removeLost ends a member whose disk was lost, and has the others remove it.
func removeLost(w *cluster.World, m *cluster.Member) {
	m.Tell("loses its disk, and is to be replaced under its id")
	if m.Up {
		m.Die(cluster.Death{})
	}
	m.Standing = cluster.IsSpare // nobody starts it until it is a member again
	demandMembers(w, func(want []raft.Member) []raft.Member { return operator.LeftOut(m, want) })
}

// addAgain has the members add a server as the voter that it was.
func addAgain(w *cluster.World, own raft.Member) {
	demandMembers(w, func(want []raft.Member) []raft.Member {
		for _, o := range want {
			if o.ID == own.ID {
				return want
			}
		}
		return append(want, raft.Member{ID: own.ID, Suffrage: raft.Voter, Priority: own.Priority})
	})
}

// demandComebackTwice is demandComeback for a server that loses its disk twice in the term of one leader.
//
// Clients wait at the server whenever it comes back. So the first that the leader hears of it is what it passes on
// for them. The first new directory is started twice, and numbers its messages from a higher number on than the
// second, empty one. The leader must serve both.
func demandComebackTwice(w *cluster.World) {
	old, m := w.Leader(), anotherVoter(w)
	own, _ := old.Group.Status().Configuration.Member(m.ID)
	m.Die(cluster.Death{})
	m.Standing = cluster.IsSpare
	old.Die(cluster.Death{}) // so that the next leader has heard nothing of the server's previous directory
	old.Restart()
	awaitLeader(w)
	if w.Chance(500) {
		losing(w, halfOfForwards(w))
	}
	for starts := 2; starts > 0 && w.Failure == nil; starts-- {
		if removeLost(w, m); w.Failure != nil {
			return
		}
		operator.Empty(m)
		operator.Install(m)
		for range starts - 1 {
			m.Die(cluster.Death{})
			m.Restart()
		}
		served := false
		client.Probe(w, m, true, func() bool { return false }, func() { served = true })
		addAgain(w, own)
		w.Run(w.Now+w.Patience(), func() bool { return served })
		if w.Failure == nil && !served {
			w.Fail("Liveness", "n%d has come back with an empty disk, and its clients wait for %v: %v; %v",
				m.ID, cluster.RecoveryMax, m, w.Leader())
		}
	}
	letThrough(w)
}

// demandOtherBetween checks that a member can be replaced, and added again when its replacement is given up.
//
// A member passes on a write to the leader, and is cut off before it hears of the outcome. Its operator replaces
// it under its id by a server with an empty directory. That server connects and does no more, so both are given up,
// and the member, whose process has run all the time, is added again. It passes on once more what it waits for.
// All must go on as if the other directory had never been.
func demandOtherBetween(w *cluster.World) {
	leader, m := w.Leader(), anotherVoter(w)
	own, _ := leader.Group.Status().Configuration.Member(m.ID)
	last := leader.Group.Status().LastIndex
	withholding(w, func(_ cluster.Packet, to raft.NodeID, _ raft.Message) bool { return to == m.ID })
	op := client.ClientsOf(w).Write(-1, m, 0)
	op.Patient = true
	client.ClientsOf(w).Begin(op)
	w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return leader.Group.Status().LastIndex > last })
	w.Network.LeaveAlone(m)
	w.Run(w.Now+w.Knobs.ElectionTimeout(), nil) // what is in flight arrives
	letThrough(w)
	leaveOut := func(want []raft.Member) []raft.Member { return operator.LeftOut(m, want) }
	demandMembers(w, leaveOut)
	other := w.Rand.Uint64() | 1
	w.Tell("n%d is added with folder %x", m.ID, other)
	if addUnder(w, own, m, 0) {
		leader.Host.Admit(m.ID, other)
		leader.Wake()
		w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return knowsWith(leader, m.ID, other) })
		operator.EndWishes(w, w.Now)
		demandMembers(w, leaveOut)
		addUnder(w, own, m, 0)
	}
	w.Network.Mend()
	if w.Failure == nil {
		addAgain(w, own)
	}
	w.ReachIf(record.GoesOnAsBefore,
		w.Failure == nil && m.Up && leader.Up && knowsWith(leader, m.ID, m.Identity.Incarnation))
}

// addUnder has the leader add a server under m's id, and reports whether all others come to know it with that
// directory.
func addUnder(w *cluster.World, own raft.Member, m *cluster.Member, folder uint64) bool {
	leader := w.Leader()
	if w.Failure != nil || leader == nil {
		return false
	}
	as := raft.Member{ID: own.ID, Suffrage: raft.Voter, Priority: own.Priority}
	operator.WishFor(leader, append(operator.Wants(leader), as), false, 0)
	known := func() bool {
		return !slices.ContainsFunc(check.Cluster(w), func(o *cluster.Member) bool {
			return o != m && !(o.Up && knowsWith(o, m.ID, folder))
		})
	}
	w.Run(w.Now+w.Patience()/10, known)
	return w.Failure == nil && known()
}

// knowsWith reports whether the configuration that m goes by has a member with that id and that directory.
func knowsWith(m *cluster.Member, id raft.NodeID, folder uint64) bool {
	is, in := m.Group.Configuration().Member(id)
	return in && is.Incarnation == folder
}
