package scene

import (
	"cmp"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/sim/internal/check"
	"github.com/balsa-raft/balsa/sim/internal/client"
	"github.com/balsa-raft/balsa/sim/internal/cluster"
	"github.com/balsa-raft/balsa/sim/internal/loop"
	"github.com/balsa-raft/balsa/sim/internal/operator"
	"github.com/balsa-raft/balsa/sim/plan"
)

// What several scenes need: waiting, writing, losing chosen messages, and changing the members.

// awaitLeader lets time pass until a member leads.
func awaitLeader(w *cluster.World) {
	w.Run(w.Now+w.Patience(), func() bool { return w.Leader() != nil })
}

// awaitConverged lets time pass until all members are in the same state.
func awaitConverged(w *cluster.World) {
	w.Run(w.Now+w.Patience(), func() bool { return client.Converged(w) == "" })
}

// anotherVoter draws a voter that does not lead.
func anotherVoter(w *cluster.World) (m *cluster.Member) {
	leader, voters := w.Leader(), check.Voters(w)
	for _, i := range w.Rand.Perm(len(voters)) {
		if voters[i] != leader {
			m = voters[i]
		}
	}
	return m
}

// committedConfiguration returns the last committed configuration and its index.
func committedConfiguration(w *cluster.World) (raft.Index, raft.Configuration) {
	c := check.CheckerOf(w)
	return c.CommittedConfiguration(c.CommittedTo())
}

// hold keeps a part of a member from its work, or lets it go on.
func hold(m *cluster.Member, p host.Part, yes bool) {
	m.Held[p] = yes
	if m.Up && yes {
		m.Tell("waits for its %v", p)
	}
}

// Writing.

// write starts a client's write on m, and waits for nothing.
func write(w *cluster.World, m *cluster.Member, key int) {
	client.ClientsOf(w).Begin(client.ClientsOf(w).Write(-1, m, key))
}

// serveClients writes on each of these members until one write is applied. It reports whether that comes about in
// time.
func serveClients(w *cluster.World, on []*cluster.Member, within time.Duration) bool {
	served, over := false, false
	for _, m := range on {
		client.Probe(w, m, false, func() bool { return served || over }, func() { served = true })
	}
	w.Run(w.Now+within, func() bool { return served })
	over = true
	return served
}

// Losing messages.

// filter says whether a message is one that a scene keeps from its receiver.
type filter func(p cluster.Packet, to raft.NodeID, m raft.Message) bool

// filters are the filters of the scene that is being played.
type filters struct {
	leaving  []filter // for messages that are sent from now on
	arriving []filter // for messages that arrive from now on, even if they were sent before
}

var filtersOf = cluster.NewNote[filters]()

// losing loses messages when they are sent, until letThrough.
func losing(w *cluster.World, f filter) {
	filtersOf.Of(w).leaving = append(filtersOf.Of(w).leaving, f)
}

// withholding loses messages when they arrive, until letThrough.
func withholding(w *cluster.World, f filter) {
	filtersOf.Of(w).arriving = append(filtersOf.Of(w).arriving, f)
}

// letThrough ends all filters.
func letThrough(w *cluster.World) { *filtersOf.Of(w) = filters{} }

// IsFiltered reports whether the scene loses a message that is being sent.
func IsFiltered(w *cluster.World, p cluster.Packet, to raft.NodeID, m raft.Message) bool {
	return matchesAny(filtersOf.Of(w).leaving, p, to, m)
}

// IsWithheld reports whether the scene loses a message that is about to arrive at member m.
func IsWithheld(m *cluster.Member, p cluster.Packet, msg raft.Message) bool {
	return matchesAny(filtersOf.Of(m.W).arriving, p, m.ID, msg)
}

func matchesAny(of []filter, p cluster.Packet, to raft.NodeID, m raft.Message) bool {
	return slices.ContainsFunc(of, func(f filter) bool { return f(p, to, m) })
}

// logReplies is a filter for what these members say of their logs.
func logReplies(from ...*cluster.Member) filter {
	return func(p cluster.Packet, _ raft.NodeID, m raft.Message) bool {
		_, yes := m.(raft.AppendEntriesReply)
		return yes && slices.ContainsFunc(from, func(o *cluster.Member) bool { return o.ID == p.From })
	}
}

// halfOfForwards is a filter for half of the messages by which followers pass on requests of clients, and of the
// answers.
func halfOfForwards(w *cluster.World) filter {
	return func(_ cluster.Packet, _ raft.NodeID, m raft.Message) bool {
		switch m.(type) {
		case raft.ForwardProposals, raft.ForwardReply:
			return w.Chance(500)
		}
		return false
	}
}

// exceptSnapshots is a filter for everything from and to a member but snapshots.
func exceptSnapshots(at *cluster.Member) filter {
	return func(p cluster.Packet, to raft.NodeID, m raft.Message) bool {
		switch m.(type) {
		case raft.InstallSnapshot, raft.InstallSnapshotReply:
			return false
		}
		return p.From == at.ID || to == at.ID
	}
}

// Changing the members.

// demandMembers asks the leader for other members, again and again, and checks that the cluster comes to have
// them. The function want is given the members as the leader knows that they are to be, and returns those to ask
// for.
func demandMembers(w *cluster.World, want func([]raft.Member) []raft.Member) {
	var wanted string
	done := func() bool {
		leader := w.Leader()
		if leader == nil {
			return false
		}
		s := leader.Group.Status()
		// The leader must have reported the end of the change, too. It may have much to apply before that, and
		// is asked for nothing else until then: a server that waited so long to be added would hear that it was
		// removed, and stop.
		return s.Configuration.AtRest() && s.Configuration.Index <= s.CommitIndex &&
			check.DescribeMembers(s.Configuration.Members) == wanted && len(operator.Requests.Of(leader).Wishes) == 0
	}
	for end := w.Now + w.Patience(); w.Failure == nil; {
		if leader := w.Leader(); leader != nil && len(operator.Requests.Of(leader).Wishes) == 0 {
			to := want(operator.Wants(leader))
			slices.SortFunc(to, func(a, b raft.Member) int { return cmp.Compare(a.ID, b.ID) })
			if wanted = check.DescribeMembers(to); !done() {
				operator.Wish(leader, to, false)
			}
		}
		if w.Run(w.Now+plan.Tick, done); done() {
			break
		}
		if w.Now >= end {
			w.Fail("Liveness", "nothing is wrong for %v, and the members do not become %s: %v",
				cluster.RecoveryMax, wanted, w.Leader())
		}
	}
}

// without returns the members without m. No member is preferred as leader any more, so that the leader that a
// scene has chosen goes on to lead.
func without(m *cluster.Member, want []raft.Member) []raft.Member {
	for i := range want {
		want[i].Priority = 0
	}
	return operator.LeftOut(m, want)
}

// newcomer starts a server that can become a member, and returns it; nil if there is none.
func newcomer(w *cluster.World) *cluster.Member {
	for _, i := range w.Rand.Perm(len(w.Members)) {
		if m := w.Members[i]; m.Standing == cluster.IsSpare && operator.MayComeBack(m) {
			installSoon(w, m)
			return m
		}
	}
	return nil
}

// installSoon starts a spare server within an election timeout.
func installSoon(w *cluster.World, m *cluster.Member) {
	w.After(loop.Between(w.Rand, 0, w.Knobs.ElectionTimeout()), func() { operator.Install(m) })
}

// replaceDisk removes a member, and adds it again under its id with an empty directory.
func replaceDisk(w *cluster.World, m *cluster.Member) {
	demandMembers(w, func(want []raft.Member) []raft.Member { return without(m, want) })
	if w.Failure != nil {
		return
	}
	operator.Recycle(m)
	installSoon(w, m)
	demandMembers(w, func(want []raft.Member) []raft.Member {
		return append(without(m, want), raft.Member{ID: m.ID, Suffrage: raft.Voter})
	})
}

// handLead has the leader transfer leadership to a member, again and again. It reports whether that member leads in the
// end.
func handLead(w *cluster.World, to *cluster.Member) bool {
	for end := w.Now + 20*w.Knobs.ElectionTimeout(); w.Failure == nil && w.Leader() != to && w.Now < end; {
		if l := w.Leader(); l != nil && len(operator.Requests.Of(l).Handovers) == 0 {
			operator.Transfer(l, to.ID)
		}
		w.Run(w.Now+w.Knobs.ElectionTimeout(), func() bool { return w.Leader() == to })
	}
	return w.Failure == nil && w.Leader() == to
}

// endChange starts all servers again after a change of the members that was disturbed. It checks that the change
// comes to an end, and that servers that are no members any more know it.
func endChange(w *cluster.World) {
	for _, m := range w.Members {
		m.Restart()
	}
	w.Network.Mend()
	operator.EndWishes(w, w.Now)
	if w.Failure == nil {
		operator.SettleMembers(w)
		DemandGone(w)
	}
}
