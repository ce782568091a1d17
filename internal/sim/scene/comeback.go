package scene

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/client"
	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/raft"
)

// Scenes in which removed servers rejoin under the same ID. A server that rejoins with an empty directory has forgotten
// its acknowledgements and its vote. It does not count toward a quorum until its log says that it is a member again.

// demandComeback checks that a server whose disk was lost can be removed, and can rejoin with an empty one.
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

// removeLost stops a member whose disk was lost, and removes it from the configuration.
func removeLost(w *cluster.World, m *cluster.Member) {
	m.Logf("loses its disk, and is to be replaced under its id")
	if m.Up {
		m.Die(cluster.Death{})
	}
	m.Standing = cluster.IsSpare // it stays down until it is added again
	demandMembers(w, func(want []raft.Member) []raft.Member { return operator.LeftOut(m, want) })
}

// addAgain adds a server again as a voter, with its previous priority.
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
// Clients are waiting at the server whenever it rejoins, so the first messages that the leader gets from it are
// forwarded proposals. The first new directory is started twice, so its sequence numbers start higher than those of the
// second. The leader must serve both.
func demandComebackTwice(w *cluster.World) {
	old, m := w.Leader(), anotherVoter(w)
	own, _ := old.Group.Status().Configuration.Member(m.ID)
	m.Die(cluster.Death{})
	m.Standing = cluster.IsSpare
	old.Die(cluster.Death{}) // so that the next leader has seen nothing of the server's previous directory
	old.Restart()
	awaitLeader(w)
	if w.Chance(500) {
		dropOnSend(w, halfOfForwards(w))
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
		w.Run(w.Now+lossyPatience(w), func() bool { return served })
		if w.Failure == nil && !served {
			w.Fail("Liveness", "n%d has rejoined with an empty disk, and its clients have waited for %v: %v; %v",
				m.ID, lossyPatience(w), m, w.Leader())
		}
	}
	clearFilters(w)
}

// demandAbandonedReplacement checks that a member can be replaced, and added again when its replacement is abandoned.
//
// A member forwards a write to the leader, and is isolated before it learns the outcome. The operator replaces it,
// under the same ID, with a server that has an empty directory. That server connects but does nothing more, so it is
// removed, and the original member, whose process never stopped, is added again. It forwards its pending write again.
// Everything must continue as if the other directory had never existed.
func demandAbandonedReplacement(w *cluster.World) {
	leader, m := w.Leader(), anotherVoter(w)
	own, _ := leader.Group.Status().Configuration.Member(m.ID)
	last := leader.Group.Status().LastIndex
	dropOnArrival(w, func(_ cluster.Packet, to raft.NodeID, _ raft.Message) bool { return to == m.ID })
	op := client.ClientsOf(w).Write(-1, m, 0)
	op.Patient = true
	client.ClientsOf(w).Register(op)
	w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return leader.Group.Status().LastIndex > last })
	w.Network.LeaveAlone(m)
	w.Run(w.Now+w.Knobs.ElectionTimeout(), nil) // messages in flight arrive
	clearFilters(w)
	leaveOut := func(want []raft.Member) []raft.Member { return operator.LeftOut(m, want) }
	demandMembers(w, leaveOut)
	other := w.Rand.Uint64() | 1
	w.Logf("n%d is added with data directory %x", m.ID, other)
	if addWithDir(w, own, m, 0) {
		leader.Host.Admit(m.ID, other)
		leader.Wake()
		w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return listsWithDir(leader, m.ID, other) })
		operator.EndWishes(w, w.Now)
		demandMembers(w, leaveOut)
		addWithDir(w, own, m, 0)
	}
	w.Network.Heal()
	if w.Failure == nil {
		addAgain(w, own)
	}
	w.ReachIf(record.GoesOnAsBefore,
		w.Failure == nil && m.Up && leader.Up && listsWithDir(leader, m.ID, m.Identity.Incarnation))
}

// addWithDir makes the leader add a server under m's ID, and reports whether all others record it with that
// incarnation.
func addWithDir(w *cluster.World, own raft.Member, m *cluster.Member, incarnation uint64) bool {
	leader := w.Leader()
	if w.Failure != nil || leader == nil {
		return false
	}
	voter := raft.Member{ID: own.ID, Suffrage: raft.Voter, Priority: own.Priority}
	operator.WishFor(leader, append(operator.Wants(leader), voter), false, 0)
	known := func() bool {
		return !slices.ContainsFunc(check.Cluster(w), func(o *cluster.Member) bool {
			return o != m && !(o.Up && listsWithDir(o, m.ID, incarnation))
		})
	}
	w.Run(w.Now+w.Patience()/10, known)
	return w.Failure == nil && known()
}

// listsWithDir reports whether m's current configuration has a member with that ID and that incarnation.
func listsWithDir(m *cluster.Member, id raft.NodeID, incarnation uint64) bool {
	member, ok := m.Group.Configuration().Member(id)
	return ok && member.Incarnation == incarnation
}
